// Cancels everything that matches a filter. Each request does a bounded amount of work, so it can take several.
import { request, type RequestOptions } from "./client";
import type { Schemas } from "./schema";

const COUNTS = ["cancelled", "in_flight", "out", "runs_cancelled", "runs_remaining"] as const;

export type CancellationCounts = Record<(typeof COUNTS)[number], number>;

type CancellationPage = Schemas["CancellationPage"];

type NewCancellation = Schemas["NewCancellation"];

/** Returns the totals of all pages. `onpage` gets each page and the totals so far. */
export async function cancelMatching(
  cancellation: NewCancellation,
  options: RequestOptions,
  onpage: (page: CancellationPage, totals: CancellationCounts) => unknown,
): Promise<CancellationCounts> {
  const totals = { cancelled: 0, in_flight: 0, out: 0, runs_cancelled: 0, runs_remaining: 0 };
  let cursor: string | undefined;
  do {
    // One idempotency key cannot cover several pages. Repeating a page cancels nothing twice.
    const pageOptions = { ...options, key: undefined, body: { ...cancellation, cursor } };
    const page = await request<CancellationPage>("POST", "/v1/cancellations", pageOptions);
    for (const name of COUNTS) totals[name] += page[name] ?? 0;
    await onpage(page, totals);
    cursor = page.next_cursor;
  } while (cursor);
  return totals;
}
