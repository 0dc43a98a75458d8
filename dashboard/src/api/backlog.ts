// What waits for a provider.
import { get } from "./client";

export interface Backlog {
  classes: Record<string, { all: number; expire_in_10_min: number; expire_in_60_min: number }>;
  counted: number;
  is_sample: boolean;
  /** What a diversion would do. `unconfirmed` messages may have arrived, and move only on request. */
  diversion: { moving: number; unconfirmed: number; staying: number };
  /** When the provider last returned an error for a waiting message, and what it was. */
  words?: [at: number, text: string] | null;
}

export const readBacklog = (provider: string) => get<Backlog>(`/admin/api/providers/${provider}`);
