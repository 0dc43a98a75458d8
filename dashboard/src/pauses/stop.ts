// Pauses a source of messages, and cancels what it has not sent.
import { controlBroadcast } from "../api/broadcasts";
import { cancelMatching } from "../api/cancellations";
import { toApiError, type RequestOptions } from "../api/client";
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
  const counts = await cancelMatching({ filter, why: pause.why }, options, async (page, { cancelled }) => {
    await abort(page.paused_broadcasts ?? []);
    progress(`${formatNumber(cancelled)} cancelled. Keep this page open…`);
  });

  return [
    `${formatNumber(counts.cancelled)} cancelled, ${formatNumber(counts.in_flight)} in flight, ${formatNumber(counts.out)} already sent.`,
    counts.runs_remaining &&
      `${plural(counts.runs_remaining, "workflow run has", "workflow runs have")} not ended. Cancel runs on the workflow’s screen.`,
    aborted.size && `${plural(aborted.size, "broadcast was", "broadcasts were")} cancelled.`,
    `The pause stays until you resume it${exempt.length ? `, and does not hold the classes ${exempt.join(" and ")}` : ""}.`,
    "A corrected send needs new idempotency keys.",
  ]
    .filter(Boolean)
    .join(" ");
}
