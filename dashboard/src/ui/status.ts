// The colour and label of each state that the API reports.
import { capitalize, humanize } from "./format";
import type { Tone } from "./types";

/** Any other state is neutral. What was skipped on purpose is never red. */
const STATES_BY_TONE: [Tone, string[]][] = [
  ["success", ["accepted", "active", "clicked", "completed", "delivered", "done", "live", "opened", "running"]],
  ["danger", ["bounced", "complained", "dead", "error", "expired", "failed"]],
  ["warning", ["canary", "parked", "paused", "quarantined", "unknown", "warning"]],
  ["info", ["deferred", "previewing", "queued", "ready", "scheduled", "sending"]],
];

const LABELS = new Map([
  ["accepted", "Accepted by provider"],
  ["in_digest", "In a digest"],
  ["in_outbox", "In the outbox"],
]);

export const statusTone = (state: string): Tone =>
  STATES_BY_TONE.find(([, states]) => states.includes(state))?.[0] ?? "neutral";

export const statusLabel = (state: string): string => LABELS.get(state) ?? capitalize(humanize(state));
