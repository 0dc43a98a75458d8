// The installation's counters over time, and the events that happened meanwhile. Times are Unix milliseconds.
import { get } from "./client";
import type { Counters } from "./counters";

/** A start, reload, pause, failover or operator's note. */
export interface Mark {
  at: number;
  what: string;
  why: string;
  /** A node or a user. */
  who: string;
}

export interface CounterHistory {
  from: number;
  step_ms: number;
  steps: Counters[];
  /** Newest first. */
  marks: Mark[];
}

export const MINUTES_BY_RANGE = new Map([
  ["1h", 60],
  ["24h", 1440],
  ["7d", 10_080],
  ["30d", 43_200],
  ["90d", 129_600],
]);

export async function readCounterHistory(minutes: number): Promise<CounterHistory> {
  const history = await get<CounterHistory>(`/admin/api/history/${minutes}`);
  return { ...history, marks: history.marks.filter(({ at }) => at >= history.from) };
}
