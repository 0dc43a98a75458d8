// A recipient's id may be an address, so a link to their page has a stand-in for it.
import { newIdempotencyKey } from "../api/client";
import { readNotification } from "../api/notifications";
import { link, navigate } from "../shell/router.svelte";

/** Recipient ids by random handle. They last until the page is reloaded. */
const opened = new Map<string, string>();

export function openRecipient(id: string): void {
  const handle = newIdempotencyKey();
  opened.set(handle, id);
  navigate(link("recipient", handle));
}

/** The id of one of their notifications is a handle too, and such a link can be shared. */
export const resolveHandle = async (handle: string): Promise<string | undefined> =>
  handle.startsWith("ntf_") ? (await readNotification(handle))?.recipient : opened.get(handle);
