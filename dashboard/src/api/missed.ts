// The required messages of the selected tenant and environment that were not sent or did not arrive.
import { get } from "./client";

export interface MissedGroup {
  class: string;
  cause: string;
  description: string;
  count: number;
  last_at: string;
  /** The state of the deliveries. Absent if the messages ended before they had one. */
  state?: string;
  /** The latest notification, trigger or broadcast. */
  last_id?: string;
}

/** The largest group is first. */
export const readMissed = (range: string) => get<{ from: string; data: MissedGroup[] }>("/v1/missed", { range });
