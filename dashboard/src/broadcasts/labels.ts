// A broadcast's state and settings in words.
import type { Broadcast } from "../api/broadcasts";
import { live } from "../shell/live.svelte";
import { toMillis } from "../ui/format";
import type { Tone } from "../ui/types";

export const isDraft = ({ state }: Broadcast): boolean => state === "draft" || state === "ready";

export const isUnderWay = ({ state }: Broadcast): boolean => state === "running" || state === "paused";

const startsLater = ({ starts_at }: Broadcast): boolean => !!starts_at && toMillis(starts_at) > Date.now();

/** Whether starting it schedules it. */
export const isLater = (broadcast: Broadcast): boolean => startsLater(broadcast) || !!broadcast.local_time;

/** With local times, the rows become scheduled messages at once, and those cannot be moved. */
export const canBeMoved = (broadcast: Broadcast): boolean =>
  isUnderWay(broadcast) && !broadcast.progress.walked && (startsLater(broadcast) || broadcast.why === "late");

/** With the weekday and the browser's time zone, which are what people check. */
export const formatSendTime = (at: string): string =>
  new Date(at).toLocaleString("en", {
    weekday: "short",
    month: "short",
    day: "numeric",
    hour: "2-digit",
    minute: "2-digit",
    hourCycle: "h23",
    timeZoneName: "short",
  });

/** The server forgets the audience's size when a broadcast ends. */
export const totalRows = ({ rows, progress }: Broadcast): number => rows ?? progress.walked + progress.left;

/** Whether a pause of its group holds the broadcast's messages. Its rows are still processed. */
export const isHeld = ({ id }: Broadcast): boolean =>
  live.snapshot.pauses.some(({ what, name }) => what === "group" && name === id);

export function statusOf(broadcast: Broadcast): { label: string; tone: Tone } {
  const { state, why } = broadcast;
  switch (state) {
    case "draft":
    case "ready":
      return { label: "Draft", tone: "neutral" };
    case "running":
      if (isHeld(broadcast)) return { label: "On hold", tone: "warning" };
      return { label: startsLater(broadcast) ? "Scheduled" : "Sending", tone: "info" };
    case "paused":
      return { label: why === "canary" ? "Trial sent" : "Paused", tone: "warning" };
    case "done":
      if (isHeld(broadcast)) return { label: "On hold", tone: "warning" };
      return { label: "Finished", tone: "success" };
    case "aborted":
      return { label: "Cancelled", tone: "neutral" };
  }
}

/** Why a broadcast is paused or aborted, unless someone simply asked for it. */
export const HALT_REASONS: Partial<Record<NonNullable<Broadcast["why"]>, string>> = {
  canary: "It paused after the trial. Check those messages, and then send to the rest or stop it.",
  cancelled: "It was halted because its messages were cancelled.",
  rows_lost: "The store lost some of its rows. Upload the audience again with the API or the command line.",
  restored:
    "It paused after a restore from a backup. Rows sent since the backup would be sent again, so check your providers' records before you resume.",
  late: "It could not begin in time, for example because the server was down. Resume it if the message is still true.",
  left_alone: "It was cancelled because nobody touched it for 30 days.",
};

/** The audit log's reason for the steps before the start, which the user is not asked about. */
export const preparing = (name: string): string => `Preparing the broadcast "${[...name].slice(0, 80).join("")}"`;
