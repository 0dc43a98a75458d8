// The words, colours and links for workflows, steps and states.
import { testedWorkflow, TOPIC_WORKFLOW, type Run, type RunStep, type Trigger } from "../api/workflows";
import { link } from "../shell/router.svelte";
import { can } from "../shell/session.svelte";
import { formatNumber, plural } from "../ui/format";
import { personLabel } from "../ui/sample-names";
import type { Tone } from "../ui/types";

/** By state of a run or trigger, or by outcome of a step. What ended on purpose has no colour. */
const TONES: Record<string, Tone> = {
  accepted: "success",
  branched: "success",
  completed: "success",
  delayed: "success",
  done: "success",
  fetched: "success",
  matched: "success",
  merged: "success",
  passed: "success",
  batched: "info",
  fanning_out: "info",
  running: "info",
  scheduled: "info",
  waiting: "info",
  fetch_failed: "warning",
  no_address: "warning",
  no_provider: "warning",
  failed: "danger",
};

export const toneOf = (state: string): Tone => TONES[state] ?? "neutral";

/** Whether the run has not been at this step, and perhaps never will be. */
export const isAhead = ({ outcome }: RunStep) => ["pending", "not_reached", "not_taken"].includes(outcome);

export const workflowTitle = (name: string) =>
  name === TOPIC_WORKFLOW ? "Topic notifications" : name.replace(/@test$/, " (test)");

export const recipientTitle = ({ id, recipient }: Pick<Run, "id" | "recipient">): string =>
  recipient.startsWith("belfry-test:") ? "the tester" : personLabel(recipient, id);

export function workflowLink(name: string): string {
  const tested = testedWorkflow(name);
  if (tested) return link(can("edit") ? "edit-workflow" : "workflows", tested);
  return name === TOPIC_WORKFLOW ? link("topic-notifications") : link("workflows", name);
}

/** Who got no run and why, such as "1 excluded". */
export function describeSkipped({ skipped }: Trigger): string[] {
  const counts: [number, string][] = [
    [skipped.excluded, "excluded"],
    [skipped.muted, "muted"],
    [skipped.other_region, "in another region"],
    [skipped.invalid_recipients.length, "invalid"],
  ];
  const emptyTopics = skipped.empty_topics.length;
  return [
    ...counts.filter(([count]) => count).map(([count, reason]) => `${formatNumber(count)} ${reason}`),
    ...(emptyTopics ? [plural(emptyTopics, "empty topic")] : []),
  ];
}
