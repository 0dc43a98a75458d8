// How urgent a configuration warning is, and which screen fixes it. A warning's text starts with its dotted key.
import { sumCounters, withIntakeOf, type Counters } from "../api/counters";
import type { ConfigWarning } from "../api/live";

export interface WarningAdvice {
  text: string;
  isUrgent: boolean;
  /** The screen that changes the setting, if the dashboard has one. */
  screen?: string;
}

const SCREENS_BY_KEY: [RegExp, string][] = [
  [/^(http\.(public_url|cors_origins)|environments)\b/, "general"],
  [/^(providers|channels)\b/, "providers"],
  [/^senders\b/, "senders"],
  [/^(classes|caps)\b/, "classes"],
  [/^alerts\.to\b/, "alerts"],
];

/** The server's warning about unsubscribe links, with the classes that have them. */
const PUBLIC_URL_WARNING = /^http\.public_url is not https: emails of (.+?) have /;

/** `recent` has the counters of the last minutes. */
export function adviceFor({ text, isSerious }: ConfigWarning, recent: Counters): WarningAdvice {
  const screen = SCREENS_BY_KEY.find(([key]) => key.test(text))?.[1];
  const [, classList] = PUBLIC_URL_WARNING.exec(text) ?? [];
  if (!classList) return { text: `Configuration: ${text}`, isUrgent: isSerious, screen };

  // This harms nobody until such a message is sent.
  const classes = classList.split(", ");
  const isUrgent = sumCounters(withIntakeOf(recent, "live"), ...classes.map((name) => `in/${name}`)) > 0;
  const emails = `${new Intl.ListFormat("en", { type: "disjunction" }).format(classes)} email`;
  const consequence = `The public URL is not HTTPS, so ${emails} lacks the one-click unsubscribe that mailbox providers require.`;
  const urgency = isUrgent ? "Messages of such a class are being sent." : "Other email is not affected.";
  return { text: `${consequence} ${urgency}`, isUrgent, screen };
}
