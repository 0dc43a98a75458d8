// Suggests values for the data fields that a workflow's steps read as times.
import type { Definition } from "../../api/workflows";
import { dataFieldOf } from "../definition/describe";
import { allSteps } from "../definition/tree";
import type { Row } from "./rows";

const WEEK_MS = 7 * 86_400_000;

export function sampleTimes(definition: Definition): Row[] {
  // With seconds and an offset, which the date filters of templates require.
  const nextWeek = new Date(new Date(Date.now() + WEEK_MS).setHours(12, 0, 0, 0)).toISOString().replace(".000", "");
  const now = new Date(new Date().setSeconds(0, 0)).toISOString().replace(".000", "");
  const rowFor = (template: string | undefined, value: string): Row[] => {
    const name = dataFieldOf(template ?? "");
    return name ? [{ name, value }] : [];
  };
  const steps = allSteps(definition);
  const delays = steps.flatMap(({ delay }) => (typeof delay === "object" ? delay : []));
  const deadlines = [
    ...delays.filter(({ after }) => !after).map(({ until }) => until),
    ...steps.flatMap(({ send, wait_for }) => [send?.expires_at, wait_for?.until]),
  ];
  // A time that is only counted from, such as an incident's start, has just happened.
  const starts = delays.map(({ until }) => until).filter((until) => !deadlines.includes(until));
  return [...deadlines.flatMap((time) => rowFor(time, nextWeek)), ...starts.flatMap((time) => rowFor(time, now))];
}
