// A recipient's id may be an address, so a link to their page has a stand-in for it.
import { newIdempotencyKey } from "../api/client";
import { readNotification } from "../api/notifications";
import { resolveLink } from "../api/recipients";
import { link } from "../shell/router.svelte";

/** Recipient ids by handle. They last until the page is reloaded. */
const opened = new Map<string, string>();

/** A link with the server's handle works for colleagues too. Without one, it works only in this tab. */
export function recipientHref({ id, link: handle = newIdempotencyKey() }: { id: string; link?: string }): string {
  opened.set(handle, id);
  return link("recipient", handle);
}

/** The id of one of their notifications is a handle too. */
export async function resolveHandle(handle: string): Promise<string | undefined> {
  if (handle.startsWith("ntf_")) return (await readNotification(handle))?.recipient;
  return opened.get(handle) ?? (handle.startsWith("p") ? resolveLink(handle) : undefined);
}
