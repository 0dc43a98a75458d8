import { useEffect, useState } from "react";

import { useBelfry } from "../provider.js";

const MINUTE_MS = 60_000;
const UNITS = [
  ["day", 24 * 60 * MINUTE_MS],
  ["hour", 60 * MINUTE_MS],
  ["minute", MINUTE_MS],
] as const;

/** Shows a time such as "5 minutes ago", and keeps it current. */
export function RelativeTime({ time }: { time: string }) {
  const { locale } = useBelfry();
  const [now, setNow] = useState(Date.now);
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), MINUTE_MS);
    return () => clearInterval(timer);
  }, []);
  const date = new Date(time);
  const age = now - date.getTime();
  const [unit, length] = UNITS.find(([, length]) => age >= length) ?? ["second", Infinity];
  return (
    <time className="belfry-time" dateTime={time} title={date.toLocaleString(locale)}>
      {new Intl.RelativeTimeFormat(locale, { numeric: "auto" }).format(-Math.trunc(age / length), unit)}
    </time>
  );
}
