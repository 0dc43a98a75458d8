// The names and colours of what the overview charts.
import type { Dimension, Outcome } from "../api/outcomes";
import { channelLabel } from "../ui/channels";
import { formatDuration } from "../ui/format";

export const OUTCOMES: { value: Outcome; label: string; color: number }[] = [
  { value: "sent", label: "Sent", color: 1 },
  { value: "delivered", label: "Delivered", color: 2 },
  { value: "bounced", label: "Bounced", color: 4 },
  { value: "complained", label: "Complained", color: 6 },
  { value: "failed", label: "Failed", color: 3 },
];

export const DIMENSIONS: { value: Dimension; label: string }[] = [
  { value: "channels", label: "Channel" },
  { value: "providers", label: "Provider" },
  { value: "templates", label: "Template" },
];

export function groupLabel(dimension: Dimension, name: string): string {
  if (name === "(other)") return "All others";
  if (name === "(none)") return "No template";
  return dimension === "channels" ? channelLabel(name) : name;
}

export const formatLatency = (millis: number | null): string => (millis === null ? "–" : formatDuration(millis));

/** Keeps two decimals, because providers set their limits for complaints at 0.1% and below. */
export function formatRate(part: number, total: number): string {
  const percent = Math.floor((10_000 * part) / total) / 100;
  return part && !percent ? "<0.01%" : `${percent}%`;
}

/** A message can arrive without any confirmation, so the rate of deliveries is a lower bound. */
export const formatOutcomeRate = (outcome: string, part: number, total: number): string =>
  `${outcome === "delivered" && part < total ? "at least " : ""}${formatRate(part, total)}`;
