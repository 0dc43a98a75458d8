// Every way in which a person may have received a notification more than once.
import type { Delivery, Notification, SameContent } from "../../api/notifications";
import { formatDuration, plural } from "../../ui/format";

export interface Finding {
  verdict: string;
  text: string;
  /** The id of the other notification. */
  other?: string;
}

type NameOf = (id: string) => string;

/** Copies in cc and bcc go to other people. */
const reachedBy = ({ deliveries }: Notification): Delivery[] =>
  deliveries.filter(({ may_have_arrived, slot }) => may_have_arrived && !/^b?cc/.test(slot));

function findResends({ timeline = [], channel, provider }: Delivery, nameOf: NameOf): Finding[] {
  const findings: Finding[] = [];
  let isUncertain = false;
  let mayHaveArrived = false;
  for (const { what, by = "", found, outcome = "", may_have_sent } of timeline) {
    if (what === "sent_again" && mayHaveArrived)
      findings.push({ verdict: "Sent again", text: `${nameOf(by)} sent it again by ${channel}.` });
    if (what === "sent_again" || (what === "looked_up" && !found)) isUncertain = false;
    if (!may_have_sent && !(what === "attempt" && ["accepted", "unknown"].includes(outcome))) continue;
    if (isUncertain) {
      const text = `It was not known whether ${provider} had accepted the message, so it was sent again.`;
      findings.push({ verdict: "Resent after an unknown outcome", text });
    }
    isUncertain = outcome !== "accepted";
    mayHaveArrived = true;
  }
  return findings;
}

function describeRequesters(own: string | undefined, other: string | null | undefined, nameOf: NameOf): string {
  if (!own || !other) return "";
  return own === other ? `, both by ${nameOf(own)}` : `, this one by ${nameOf(own)} and the other by ${nameOf(other)}`;
}

/** `others` are the notifications that the server found to have the same content and address. */
export function findDuplicates(notification: Notification, others: SameContent["data"], nameOf: NameOf): Finding[] {
  const reached = reachedBy(notification);
  const destinations = [...new Set(reached.map(({ channel }) => channel))].join(" and ");
  return [
    ...notification.deliveries.flatMap((delivery) => findResends(delivery, nameOf)),
    ...(reached.length > 1
      ? [
          {
            verdict: "Several devices or channels",
            text: `It went to ${reached.length} addresses, by ${destinations}.`,
          },
        ]
      : []),
    ...(reached.length ? others : []).map(({ id, apart_ms, asked_by }) => ({
      verdict: "Two requests",
      other: id,
      text:
        `The same content was requested under another Idempotency-Key, ${formatDuration(apart_ms)} apart` +
        `${describeRequesters(notification.asked_by, asked_by, nameOf)}. ` +
        "To send it once, the caller must repeat its key or set “unique”.",
    })),
  ];
}

/** False if nothing was sent or requested twice, so that there is nothing to check. */
export const mayHaveDuplicates = ({ repeats, deliveries }: Notification): boolean =>
  !!repeats ||
  deliveries.some(
    ({ may_have_arrived, timeline = [] }) => may_have_arrived || timeline.some(({ what }) => what === "sent_again"),
  );

/** What to say if there are no findings. */
export const describeNoDuplicates = (notification: Notification): Finding => ({
  verdict: reachedBy(notification).length ? "Sent at most once" : "Not sent",
  text: notification.repeats ? `${plural(notification.repeats, "duplicate request")} had no effect.` : "",
});
