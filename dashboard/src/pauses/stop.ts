// Pauses a source of messages, and cancels what it has not sent.
import { controlBroadcast } from "../api/broadcasts";
import { request, toApiError, type RequestOptions } from "../api/client";
import { createPause, type NewPause, type PauseKind } from "../api/pauses";
import { formatNumber, plural } from "../ui/format";

export interface StopTarget {
  what: PauseKind;
  name?: string;
  /** The display name. */
  label: string;
  /** Set if the target is a broadcast that has not ended. */
  broadcastId?: string;
  /** Whether an existing pause of the target holds the exempt classes too. */
  forced?: boolean;
  /** Set if the user chose to cancel what an existing pause holds. */
  isPaused?: boolean;
}

interface CancellationPage {
  cancelled: number;
  in_flight: number;
  out: number;
  paused_broadcasts?: string[];
  next_cursor?: string;
}

/** The cancellation filter for each kind that has one. */
const FILTERS: Partial<Record<PauseKind, string>> = { group: "group", template: "template", key: "asked_by" };

export const canCancel = (what: PauseKind): boolean => what in FILTERS;

/** Returns false if the broadcast has ended meanwhile, or belongs to another environment. */
export async function tryControl(id: string, command: "pause" | "abort", options: RequestOptions): Promise<boolean> {
  try {
    await controlBroadcast(id, command, options);
    return true;
  } catch (error) {
    if ([404, 409].includes(toApiError(error).status ?? 0)) return false;
    throw error;
  }
}

/**
 * Pauses first, so that nothing leaves while the pages are cancelled. The classes that the pause lets through are not
 * cancelled. Every step can be repeated. Returns a report for the user.
 */
export async function pauseAndCancel(
  pause: NewPause,
  findBroadcasts: () => Promise<string[]>,
  options: RequestOptions,
  progress: (text: string) => void,
): Promise<string> {
  const { lets_through: exempt = [] } = await createPause(pause, options);
  const aborted = new Set<string>();
  const abort = async (ids: string[]) => {
    for (const id of ids) if (!aborted.has(id) && (await tryControl(id, "abort", options))) aborted.add(id);
  };
  await abort(await findBroadcasts());

  const filter = { [FILTERS[pause.what] ?? ""]: pause.name, except_classes: exempt.length ? exempt : undefined };
  let [cancelled, inFlight, sent] = [0, 0, 0];
  let cursor: string | undefined;
  do {
    const body = { filter, why: pause.why, cursor };
    const page: CancellationPage = await request("POST", "/v1/cancellations", { ...options, body });
    await abort(page.paused_broadcasts ?? []);
    [cancelled, inFlight, sent] = [cancelled + page.cancelled, inFlight + page.in_flight, sent + page.out];
    progress(`${formatNumber(cancelled)} cancelled. Keep this page open…`);
    cursor = page.next_cursor;
  } while (cursor);

  return [
    `${formatNumber(cancelled)} cancelled, ${formatNumber(inFlight)} in flight, ${formatNumber(sent)} already sent.`,
    aborted.size && `${plural(aborted.size, "broadcast was", "broadcasts were")} aborted.`,
    `The pause stays until you resume it${exempt.length ? `, and does not hold the classes ${exempt.join(" and ")}` : ""}.`,
    "A corrected send needs new idempotency keys.",
  ]
    .filter(Boolean)
    .join(" ");
}
