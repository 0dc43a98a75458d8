// The dialogs that start, move, pause, resume and abort a broadcast.
import { controlBroadcast, rescheduleBroadcast, type Broadcast, type DryRun } from "../api/broadcasts";
import { confirmAction, type Action } from "../ui/confirm.svelte";
import { plural } from "../ui/format";
import { toLocalInput } from "./form";
import { formatSendTime, HALT_REASONS, isLater } from "./labels";

const control =
  ({ id }: Broadcast, command: Parameters<typeof controlBroadcast>[1], report: string): Action["run"] =>
  async (confirmation) => {
    await controlBroadcast(id, command, confirmation);
    return report;
  };

/** Rows that the dry run has not reached, and those over a cap, may or may not be sent. */
function describeReach({ rows = 0 }: Broadcast, dryRun?: DryRun): string {
  const unchecked = dryRun && !dryRun.next_cursor ? 0 : rows - (dryRun?.rows ?? 0);
  const people = plural((dryRun?.sendable ?? 0) + unchecked, "recipient");
  return unchecked || dryRun?.capped ? `at most ${people}` : people;
}

export function startBroadcast(broadcast: Broadcast, dryRun?: DryRun): void {
  const { name, rows = 0, canary, starts_at, local_time } = broadcast;
  const reach = describeReach(broadcast, dryRun);
  const schedules = isLater(broadcast);
  const localTime = local_time && `at ${local_time.at.slice(0, 16).replace("T", " ")} in their own time zones`;
  const when = localTime ?? (schedules && starts_at ? `on ${formatSendTime(starts_at)}` : "now");
  confirmAction({
    label: schedules ? "Schedule" : "Start sending",
    title: `${schedules ? "Schedule" : "Start"} ${name}`,
    description:
      canary && canary < rows
        ? `It starts ${when}, and pauses after a trial of ${plural(canary, "row")}, so that you can check them. In all, it goes to ${reach}.`
        : `It goes to ${reach} ${when}. Messages that have been sent cannot be recalled.`,
    isReasonOptional: true,
    run: control(broadcast, "start", `${name} was ${schedules ? "scheduled" : "started"}.`),
  });
}

export function moveBroadcast({ id, name, starts_at, state }: Broadcast): void {
  confirmAction({
    label: "Reschedule",
    title: `Reschedule ${name}`,
    description: `The message and the audience stay as they are.${state === "paused" ? " It stays paused until you resume it." : ""}`,
    fields: [
      {
        name: "at",
        label: "Date and time",
        hint: "In your time zone.",
        type: "datetime-local",
        value: starts_at && toLocalInput(starts_at),
      },
    ],
    isReasonOptional: true,
    async run(confirmation, { at = "" }) {
      await rescheduleBroadcast(id, new Date(at).toISOString(), confirmation);
      return `${name} is scheduled for ${formatSendTime(at)}.`;
    },
  });
}

export function pauseBroadcast(broadcast: Broadcast): void {
  confirmAction({
    label: "Pause",
    title: `Pause ${broadcast.name}`,
    description: "No further rows are processed until you resume. Messages that are already queued are still sent.",
    run: control(broadcast, "pause", `${broadcast.name} is paused.`),
  });
}

export const resumeLabel = ({ why }: Broadcast): string => (why === "canary" ? "Send to the rest" : "Resume");

export function resumeBroadcast(broadcast: Broadcast): void {
  const { name, why, progress } = broadcast;
  confirmAction({
    label: resumeLabel(broadcast),
    title: `Resume ${name}`,
    description: `The remaining ${plural(progress.left, "row")} will be processed. ${why === "restored" ? HALT_REASONS.restored : ""}`,
    run: control(broadcast, "resume", `${name} was resumed.`),
  });
}

export function abortBroadcast(broadcast: Broadcast): void {
  confirmAction({
    label: "Cancel the rest",
    title: `Cancel the rest of ${broadcast.name}`,
    danger: true,
    description: `The remaining ${plural(broadcast.progress.left, "row")} will never be sent. Messages that are already queued still go out, unless an operator stops them. This cannot be undone.`,
    run: control(broadcast, "abort", `${broadcast.name} was cancelled.`),
  });
}

/** For a broadcast that has not begun. */
export function cancelBroadcast(broadcast: Broadcast): void {
  confirmAction({
    label: "Cancel broadcast",
    title: `Cancel ${broadcast.name}`,
    danger: true,
    description:
      "Nothing has been sent, and nothing will be. It stays in the list as cancelled, and you can duplicate it.",
    isReasonOptional: true,
    run: control(broadcast, "abort", `${broadcast.name} was cancelled.`),
  });
}

export function discardDraft(broadcast: Broadcast): void {
  confirmAction({
    label: "Discard draft",
    title: `Discard ${broadcast.name}`,
    danger: true,
    description: "Its audience is deleted, and it stays in the list as cancelled.",
    reason: "Discarding a draft",
    run: control(broadcast, "abort", `${broadcast.name} was discarded.`),
  });
}
