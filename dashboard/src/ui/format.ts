// Formats numbers, durations and times for display.

export type Timestamp = string | number | Date;

const DURATION_UNITS = [
  [86_400_000, "d"],
  [3_600_000, "h"],
  [60_000, "min"],
  [1000, "s"],
] as const;

/** By number of decimals. Creating one is slow, so each is created once, and not before the first paint. */
const numberFormats: Intl.NumberFormat[] = [];

/** Values below 10 keep one decimal. */
export function formatNumber(value: number | null | undefined): string {
  const decimals = (value ?? 0) < 10 ? 1 : 0;
  const format = (numberFormats[decimals] ??= new Intl.NumberFormat("en", { maximumFractionDigits: decimals }));
  return format.format(value ?? 0);
}

/** Rounds down, so that 100% means all. */
export const formatPercent = (part: number, total: number): string =>
  total ? `${Math.floor((1000 * part) / total) / 10}%` : "–";

export const plural = (count: number, one: string, many = `${one}s`): string =>
  `${formatNumber(count)} ${count === 1 ? one : many}`;

/** `quiet_hours` becomes `quiet hours`. */
export const humanize = (name: string): string => name.replaceAll("_", " ");

export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

export const toMillis = (at: Timestamp): number => new Date(at).getTime();

export function formatDuration(millis: number): string {
  const [size, unit] = DURATION_UNITS.find(([size]) => millis >= size) ?? [1, "ms"];
  return `${formatNumber(Math.max(millis, 0) / size)} ${unit}`;
}

/** In the browser's time zone. The year is shown unless it is the current one. */
export const formatTime = (at: Timestamp): string =>
  new Date(at).toLocaleString("en", {
    year: new Date(at).getFullYear() === new Date().getFullYear() ? undefined : "numeric",
    month: "short",
    day: "numeric",
    hour: "2-digit",
    minute: "2-digit",
    second: "2-digit",
    hourCycle: "h23",
  });

/** Such as `5 min ago` or `in 2 h`. Times more than 30 days away are shown as dates. */
export function formatRelative(at: Timestamp, now: number): string {
  const elapsed = now - toMillis(at);
  const distance = Math.abs(elapsed);
  if (distance > 30 * 86_400_000) return new Date(at).toLocaleDateString("en", { dateStyle: "medium" });
  const [size, unit] = DURATION_UNITS.find(([size]) => distance >= size) ?? [1000, "s"];
  if (distance < 10_000) return "just now";
  const amount = `${Math.floor(distance / size)} ${unit}`;
  return elapsed > 0 ? `${amount} ago` : `in ${amount}`;
}
