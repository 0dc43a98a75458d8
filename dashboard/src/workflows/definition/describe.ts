// Steps, and the changes between two definitions, in words. Expressions are in backticks.
import type { Arm, Batch, Definition, Delay, StepDefinition } from "../../api/workflows";
import { capitalize, plural } from "../../ui/format";
import { describeCondition } from "./conditions";
import { getAt, isEqual } from "./json";
import { findRenames, renameStep } from "./references";
import { describeDuration, describeSchedule, isSchedule } from "./timing";
import { allSteps, findStep, placedSteps, type Placed } from "./tree";

/** The field of a template that is only `{{ data.FIELD }}`. */
export const dataFieldOf = (template: string): string | undefined =>
  /^\{\{\s*data\.([\w.]+)\s*\}\}$/.exec(template)?.[1];

const describeValue = (template: string) => (template ? `\`${dataFieldOf(template) ?? template}\`` : "…");

const describeWindow = (window = "") =>
  isSchedule(window) ? `until ${describeSchedule(window)}, local time` : `for ${describeDuration(window)}`;

function describeBatch({ window, windows, max_items, drop_muted }: Batch): string {
  const parts = [
    `Collect ${windows ? "as the recipient prefers" : describeWindow(window)}`,
    max_items && `up to ${plural(max_items, "item")}`,
    drop_muted && "and drop the items of muted topics",
  ];
  return parts.filter(Boolean).join(", ");
}

function describeDelay({ duration, local_time, until, before, after }: Delay): string {
  const offset = before ? `${describeDuration(before)} before ` : after ? `${describeDuration(after)} after ` : "";
  const timeOfDay = local_time ? `, at ${local_time} local time` : "";
  if (until !== undefined) return `Wait until ${offset}${describeValue(until)}${timeOfDay}`;
  if (local_time === undefined) return `Wait ${describeDuration(duration)}`;
  return `Wait ${duration ? `${describeDuration(duration)}, then ` : ""}until ${describeSchedule(local_time)}, local time`;
}

function summarize({ send, delay, batch, throttle, branch, wait_for, fetch, stop_if = "" }: StepDefinition): string {
  if (send) {
    const channels = send.channels ? ` by ${send.channels.join(", ")}` : "";
    const category = send.category ?? send.class;
    return `Send ${send.template || "…"}${channels}${category ? `, as ${category}` : ""}`;
  }
  if (wait_for) {
    const { event, condition, timeout, until } = wait_for;
    const awaited = condition === undefined ? `for the event ${event || "…"}` : `until ${describeCondition(condition)}`;
    if (until && !timeout) return `Wait ${awaited}`;
    return `Wait up to ${describeDuration(timeout)} ${awaited}`;
  }
  if (delay !== undefined) return describeDelay(typeof delay === "string" ? { duration: delay } : delay);
  if (batch) return describeBatch(batch);
  if (throttle) return `Let ${plural(throttle.limit ?? 1, "run")} pass in ${describeDuration(throttle.window)}`;
  if (fetch) return `${fetch.method === "POST" ? "Post to" : "Fetch"} ${describeValue(fetch.url)}`;
  return branch ? "Take the first path that applies" : `End the run if ${describeCondition(stop_if)}`;
}

/** A summary, followed by details. */
export function describeStep(step: StepDefinition): string[] {
  const { send, delay, wait_for, batch, throttle, fetch } = step;
  const key = (batch ?? throttle)?.key;
  return [
    summarize(step),
    send?.expires_at && `Expires at ${describeValue(send.expires_at)}`,
    typeof delay === "object" && delay.if_past && "Skip the next step if that has passed",
    wait_for?.until && `No later than ${describeValue(wait_for.until)}`,
    throttle?.on_limit === "continue" && "The others continue too",
    batch?.windows && "Instant: no wait",
    ...Object.entries(batch?.windows ?? {}).map(([name, window]) => `${capitalize(name)}: ${describeWindow(window)}`),
    key && `Separately for each ${describeValue(key)}`,
    batch?.drop_if && `Drop an item if ${describeCondition(batch.drop_if)}`,
    fetch?.endpoint && `At the endpoint ${fetch.endpoint}`,
    fetch?.attempts && `Up to ${plural(fetch.attempts, "attempt")}`,
    fetch?.timeout && `Times out after ${describeDuration(fetch.timeout)}`,
    fetch?.on_error === "continue" && "Continue if it fails",
    step.if && `Only if ${describeCondition(step.if)}`,
  ].filter((line): line is string => !!line);
}

export const describeArm = (arm: Arm): string =>
  arm.if === undefined ? "Otherwise" : `If ${describeCondition(arm.if)}`;

export function describeSettings(definition: Definition): string[] {
  const { description, category, class: className, zone, exit_on, keep_messages } = definition;
  return [
    description ?? "",
    `${category ? `Category ${category}` : `Class ${className ?? "…"}`}${zone ? ` · ${zone}` : ""}`,
    ...(exit_on?.length ? [`Ends on the event ${exit_on.join(" or ")}`] : []),
    ...(keep_messages === undefined ? [] : [`Cancelling ${keep_messages ? "keeps" : "stops"} unsent messages`]),
  ];
}

export interface Change {
  action: "added" | "removed" | "changed" | "moved" | "renamed";
  name: string;
  /** The lines that only the old description has, and those that only the new one has. */
  before: string[];
  after: string[];
}

const change = (action: Change["action"], name: string, before: string[], after: string[]): Change => ({
  action,
  name,
  before: before.filter((line) => line && !after.includes(line)),
  after: after.filter((line) => line && !before.includes(line)),
});

const linesOf = (step: StepDefinition) => [...describeStep(step), ...(step.branch ?? []).map(describeArm)];

const ownFields = (step: StepDefinition) => ({ ...step, branch: step.branch?.map((arm) => arm.if) });

/** The step's arm, and the steps above and below it in that arm. */
function positionOf(definition: Definition, { path }: Placed) {
  const siblings = (getAt(definition, path.slice(0, -1)) as StepDefinition[]).map(({ name }) => name);
  const arm = [getAt(definition, [...path.slice(0, -4), "name"]), path.at(-3)].join();
  return { arm, above: siblings.slice(0, Number(path.at(-1))), below: siblings.slice(Number(path.at(-1)) + 1) };
}

export function describeChanges(before: Definition | undefined, after: Definition): Change[] {
  const [rename] = before ? findRenames(before, after) : [];
  if (before && rename) {
    const { from, to } = rename;
    return [change("renamed", to, [from], []), ...describeChanges(renameStep(before, from, to), after)];
  }
  const changes: Change[] = [];
  if (before && !isEqual({ ...before, steps: [] }, { ...after, steps: [] })) {
    changes.push(change("changed", "Settings", describeSettings(before), describeSettings(after)));
  }
  for (const placed of placedSteps(after)) {
    const { step } = placed;
    const old = before && findStep(before, step.name);
    if (!old) {
      changes.push(change("added", step.name, [], linesOf(step)));
      continue;
    }
    if (!isEqual(ownFields(old.step), ownFields(step)))
      changes.push(change("changed", step.name, linesOf(old.step), linesOf(step)));
    const from = positionOf(before, old);
    const to = positionOf(after, placed);
    const overtaken = to.below.find((name) => from.above.includes(name));
    if (from.arm !== to.arm || overtaken)
      changes.push(change("moved", step.name, [], overtaken ? [`Now before ${overtaken}`] : []));
  }
  const removed = allSteps(before ?? {}).filter(({ name }) => !findStep(after, name));
  return [...changes, ...removed.map((step) => change("removed", step.name, linesOf(step), []))];
}
