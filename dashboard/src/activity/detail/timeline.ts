// A delivery's timeline in plain words.
import type { Delivery, Diagnostics, Notification, TimelineEntry } from "../../api/notifications";
import { usesOutbox } from "../shown-state";
import { capitalize, humanize, toMillis } from "../../ui/format";
import { statusTone } from "../../ui/status";
import type { Tone } from "../../ui/types";

const OUTCOMES = new Map<string | undefined, [string, Tone]>([
  ["accepted", ["sent", "success"]],
  ["in_outbox", ["stored in the outbox", "neutral"]],
  ["refused", ["rejected by the provider", "danger"]],
  ["recipient_gone", ["the address no longer exists", "danger"]],
  ["not_accepted", ["failed temporarily", "warning"]],
  ["throttled", ["refused for now by the provider", "warning"]],
  ["unknown", ["outcome unknown", "warning"]],
]);

const DEFERRALS = new Map<string | undefined, string>([
  ["retry", "waiting to retry"],
  ["budget", "the retry budget is used up"],
  ["pace", "the provider's rate limit was reached"],
  ["breaker", "the provider is unavailable"],
  ["unconfigured", "its class or provider is not configured"],
  ["cap", "a cap is full"],
  ["quiet_hours", "quiet hours"],
  ["paused", "sending is paused"],
  ["gathering", "collecting items for a digest"],
  ["escalation", "waiting for the previous channel"],
  ["sender", "the provider refuses its sender"],
  ["may_have_arrived", "it may have arrived already"],
]);

const outcomeOf = ({ outcome }: TimelineEntry) =>
  OUTCOMES.get(outcome) ?? [humanize(outcome ?? ""), "neutral" as const];

const repeatsTheAttempt = ({ what, state }: TimelineEntry) => what === "ended" && state === "accepted";

/** Duplicate requests belong to the notification, so they appear in each of its deliveries. */
export function entriesOf(notification: Notification, delivery: Delivery, { repeats }: Diagnostics): TimelineEntry[] {
  const own = (delivery.timeline ?? [])
    .filter((entry) => !repeatsTheAttempt(entry))
    .map((entry) =>
      entry.outcome === "accepted" && usesOutbox(delivery)
        ? { ...entry, outcome: "in_outbox", text: undefined }
        : entry,
    )
    .map((entry) => (entry.what === "received" ? { ...entry, by: notification.asked_by } : entry));
  const duplicates = repeats.map(({ at, hop, by }) => ({ at, what: "duplicate", via: hop, by }));
  const engagement = (["opened", "clicked", "unsubscribed"] as const).flatMap((what) => {
    const at = delivery[`${what}_at`];
    return at ? { at, what } : [];
  });
  return [...own, ...duplicates, ...engagement].sort((a, b) => toMillis(a.at) - toMillis(b.at));
}

function describeEvent(entry: TimelineEntry): [string, Tone?] {
  switch (entry.what) {
    case "received":
      return ["Request received"];
    case "duplicate":
      return ["Duplicate request ignored"];
    case "attempt":
      return [`Attempt ${entry.attempt}: ${outcomeOf(entry)[0]}`, outcomeOf(entry)[1]];
    case "stale_report":
      return [`Late result of an earlier attempt: ${outcomeOf(entry)[0]}`, outcomeOf(entry)[1]];
    case "lapsed":
      return [
        `The worker stopped responding: ${entry.may_have_sent ? "it may have sent" : "it had not sent"} the message`,
        "warning",
      ];
    case "deferred":
      return [
        `Postponed: ${entry.cap ? `the cap ${entry.cap} is full` : (DEFERRALS.get(entry.deferred_for) ?? entry.deferred_for)}`,
        "info",
      ];
    case "cap_full":
      return [`The cap ${entry.cap} is full`, "warning"];
    case "folded":
      return ["Merged into a digest"];
    case "looked_up":
      return [`Checked with the provider: it ${entry.found ? "has" : "does not have"} the message`];
    case "escalated":
      return ["Escalated to this channel", "info"];
    case "failed_over":
      return ["Moved to another provider", "warning"];
    case "readdressed":
      return ["Switched to a newer address, device token or URL"];
    case "stop_asked":
      return ["Cancellation requested"];
    case "receipt":
      return [
        `Receipt: ${humanize(entry.receipt ?? "")}`,
        entry.receipt === "seen" ? "success" : statusTone(entry.receipt ?? ""),
      ];
    case "opened":
      return ["Opened, by the recipient or their email service", "info"];
    case "clicked":
      return ["A link was clicked", "success"];
    case "unsubscribed":
      return ["Unsubscribed through this message", "warning"];
    case "resolved":
      return [`Resolved as ${entry.resolution}`, statusTone(entry.resolution ?? "")];
    case "ended":
      return [`Ended as ${entry.state}`, statusTone(entry.state ?? "")];
    default:
      return [capitalize(humanize(entry.what))];
  }
}

/** `source` says who caused the entry and how, such as `via queue by shop`. */
export function describeEntry(entry: TimelineEntry, nameOf: (id: string) => string) {
  const [title, tone = "neutral"] = describeEvent(entry);
  const { via, by, times } = entry;
  const source = [via && `via ${via}`, by && `by ${nameOf(by)}`, times && `${times} times`].filter(Boolean).join(" ");
  return { title, tone, source };
}
