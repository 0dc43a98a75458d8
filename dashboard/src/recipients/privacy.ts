// Exporting and erasing one person's data. Each request does a bounded amount of work, so both take several.
import { request } from "../api/client";
import type { Schemas } from "../api/schema";
import type { Action } from "../ui/confirm.svelte";
import { plural } from "../ui/format";

export type Erasure = Schemas["Erasure"];

type ExportPage = Schemas["ExportPage"];

const IN_FLIGHT_WAIT_MS = 1000;

/** Joins the pages' lists. A suppression can be on several pages, and is kept once. */
function mergePages(pages: ExportPage[]): Record<string, unknown> {
  const merged = new Map<string, unknown>();
  for (const [name, value] of pages.flatMap((page) => Object.entries(page))) {
    if (name === "has_more" || name === "next_cursor") continue;
    const before = merged.get(name);
    merged.set(name, Array.isArray(before) ? before.concat(value) : value);
  }
  const suppressions = (merged.get("suppressions") ?? []) as { id: string }[];
  merged.set("suppressions", [...new Map(suppressions.map((suppression) => [suppression.id, suppression])).values()]);
  return Object.fromEntries(merged);
}

function download(filename: string, content: unknown): void {
  const href = URL.createObjectURL(new Blob([JSON.stringify(content, null, 2)], { type: "application/json" }));
  Object.assign(document.createElement("a"), { href, download: filename }).click();
  URL.revokeObjectURL(href);
}

export const exportData = (recipient: string): Action => ({
  label: "Export data",
  description:
    "Downloads what is stored about this person as a JSON file, with unmasked addresses and message content.",
  async run(confirmation, _, progress) {
    const pages: ExportPage[] = [];
    let count = 0;
    do {
      const body = { recipient, cursor: pages.at(-1)?.next_cursor };
      const page = await request<ExportPage>("POST", "/v1/exports", { ...confirmation, body });
      pages.push(page);
      count += page.notifications.length;
      progress(`${plural(count, "notification")} read…`);
    } while (pages.at(-1)?.next_cursor);
    // The browser's download history would keep an id in the file's name.
    download(`recipient-export-${new Date().toISOString().slice(0, 10)}.json`, mergePages(pages));
    return `Exported ${plural(count, "notification")} and the recipient's other data.`;
  },
});

export const erase = (recipient: string, onerased: (erasure: Erasure) => void): Action => ({
  label: "Erase",
  title: "Erase this person's data?",
  description:
    "Cancels their unsent messages, and deletes their notifications, profile, devices, preferences, topics, workflow runs " +
    "and inbox. This cannot be undone. Suppressions and a block stay in effect, and the audit log records the recipient id.",
  danger: true,
  fields: [{ name: "typed", label: "Type the recipient id to confirm", placeholder: recipient }],
  async run(confirmation, { typed }, progress) {
    if (typed !== recipient) throw new Error("What you typed is not this recipient's id. Nothing was erased.");
    for (;;) {
      const erasure = await request<Erasure>("POST", "/v1/erasures", { ...confirmation, body: { recipient } });
      if (erasure.done) {
        onerased(erasure);
        return "";
      }
      progress(
        erasure.in_flight
          ? "Waiting for messages in flight…"
          : `${plural(erasure.notifications, "notification")} erased…`,
      );
      if (erasure.in_flight) await new Promise((resolve) => setTimeout(resolve, IN_FLIGHT_WAIT_MS));
    }
  },
});
