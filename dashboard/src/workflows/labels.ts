// The words, colours and links for workflows, steps and states.
import {
  TOPIC_WORKFLOW,
  type Batch,
  type Delay,
  type StepDefinition,
  type StepKind,
  type Trigger,
} from "../api/workflows";
import { link } from "../shell/router.svelte";
import { capitalize, formatNumber, plural } from "../ui/format";
import type { Tone } from "../ui/types";

/** By state of a run or trigger, or by outcome of a step. What ended on purpose has no colour. */
const TONES: Record<string, Tone> = {
  accepted: "success",
  completed: "success",
  delayed: "success",
  done: "success",
  merged: "success",
  passed: "success",
  batched: "info",
  fanning_out: "info",
  running: "info",
  waiting: "info",
  no_address: "warning",
  failed: "danger",
};

export const toneOf = (state: string): Tone => TONES[state] ?? "neutral";

export const workflowTitle = (name: string) => (name === TOPIC_WORKFLOW ? "Topic notifications" : name);

export const workflowLink = (name: string): string =>
  name === TOPIC_WORKFLOW ? link("topic-notifications") : link("workflows", name);

export const kindOf = (step: StepDefinition): StepKind =>
  (["send", "delay", "batch", "throttle"] as const).find((kind) => kind in step) ?? "stop_if";

/** A step in one line, and the expressions that it evaluates, each with a label. */
export interface StepDescription {
  summary: string;
  expressions: [label: string, source: string][];
}

/** A window is a duration such as `10m`, or else a time of day or a cron expression. */
const describeWindow = (window: string) =>
  /^\d+\s*[a-z]/.test(window) ? `for ${window}` : `until ${window}, local time`;

function describeBatch({ window, windows, max_items, drop_muted }: Batch): string {
  const parts = [
    `Collect ${window && !windows ? describeWindow(window) : "as the recipient prefers"}`,
    max_items && `up to ${plural(max_items, "item")}`,
    drop_muted && "and drop the items of muted topics",
  ];
  return parts.filter(Boolean).join(", ");
}

/** What a batch does for each frequency. */
export function describeWindows({ batch }: StepDefinition): string[] {
  const windows = Object.entries(batch?.windows ?? {}).map(
    ([name, window]) => `${capitalize(name)}: ${describeWindow(window)}`,
  );
  return windows.length ? ["Instant: no wait", ...windows] : [];
}

function describeDelay({ duration, local_time, until, before, after }: Delay): string {
  if (until) return `Wait until ${before ? `${before} before ` : after ? `${after} after ` : ""}a time from the data`;
  return `Wait ${[duration, local_time && `until ${local_time}, local time`].filter(Boolean).join(", then ")}`;
}

function summarize({ send, delay, batch, throttle }: StepDefinition): string {
  if (send) {
    const channels = send.channels ? ` by ${send.channels.join(", ")}` : "";
    const category = send.category ?? send.class;
    return `Send ${send.template}${channels}${category ? `, as ${category}` : ""}`;
  }
  if (delay) return describeDelay(typeof delay === "string" ? { duration: delay } : delay);
  if (batch) return describeBatch(batch);
  if (throttle) return `Let ${plural(throttle.limit ?? 1, "run")} pass in ${throttle.window}`;
  return "End the run";
}

export function describeStep(step: StepDefinition): StepDescription {
  const expressions: [string, string | undefined][] = [
    ["Only if", step.if],
    ["If", step.stop_if],
    ["Time", typeof step.delay === "object" ? step.delay.until : undefined],
    ["Per", (step.batch ?? step.throttle)?.key],
    ["Drop if", step.batch?.drop_if],
  ];
  return {
    summary: summarize(step),
    expressions: expressions.filter((entry): entry is [string, string] => entry[1] !== undefined),
  };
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
