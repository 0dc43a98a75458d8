// Counts and cancels a workflow's unfinished runs.
import { cancelMatching } from "../api/cancellations";
import { cancelRuns, countByStep } from "../api/workflows";
import type { Action, Confirmation } from "../ui/confirm.svelte";
import { plural } from "../ui/format";

export async function describeOpenRuns(workflow: string): Promise<string> {
  const count = (await countByStep(workflow)).reduce((total, { waiting, failed }) => total + waiting + failed, 0);
  return count ? `${plural(count, "run has", "runs have")} not finished.` : "Every run that has started has finished.";
}

/** Also cancels the runs' unsent messages. Returns a report for the user. */
export async function cancelOpenRuns(
  filter: { workflow: string; accepted_from?: string },
  confirmation: Confirmation,
  progress: (text: string) => void,
): Promise<string> {
  let triggers = 0;
  const counts = await cancelMatching({ filter, runs: true, why: confirmation.why }, confirmation, (page, totals) => {
    triggers += page.cancelled_triggers?.length ?? 0;
    progress(`${plural(totals.runs_cancelled, "run")} cancelled. Keep this page open…`);
  });
  const unsent = plural(counts.cancelled, "unsent message");
  const inFlight = counts.in_flight ? ` ${plural(counts.in_flight, "message")} in flight may still arrive.` : "";
  return `Cancelled ${plural(triggers, "trigger")}, ${plural(counts.runs_cancelled, "run")} and ${unsent}.${inFlight}`;
}

export const cancelRunsAction = (workflow: string): Action => ({
  label: "Cancel runs",
  title: `Cancel runs of ${workflow}`,
  description:
    "Cancels the runs, their unsent messages and the scheduled triggers, for good. New triggers still start.",
  danger: true,
  impact: () => describeOpenRuns(workflow),
  fields: [
    {
      name: "since",
      label: "Only if triggered since",
      type: "datetime-local",
      hint: "In your time zone. Empty means all runs.",
      optional: true,
    },
    { name: "cancel_key", label: "Or only the triggers with this cancel key", optional: true },
  ],
  async run(confirmation, { since, cancel_key }, progress) {
    if (since && cancel_key) throw new Error("Enter a time or a cancel key, not both.");
    if (cancel_key) {
      const { triggers } = await cancelRuns(workflow, { cancel_key }, confirmation);
      return `Cancelled ${plural(triggers, "trigger")}.`;
    }
    const filter = { workflow, accepted_from: since ? new Date(since).toISOString() : undefined };
    return cancelOpenRuns(filter, confirmation, progress);
  },
});
