// Answers "did it arrive, and if not, why?" for one delivery.
import type { Delivery } from "../../api/notifications";
import { shownState, usesOutbox } from "../shown-state";

const HEADLINES = new Map([
  ["scheduled", "Not sent yet: it is scheduled"],
  ["queued", "Not sent yet: it is in the queue"],
  ["deferred", "Not sent yet: it was postponed"],
  ["sending", "Being sent now"],
  ["accepted", "Accepted by the provider"],
  ["in_outbox", "Not sent: it is in the outbox"],
  ["delivered", "Delivered"],
  ["opened", "Delivered: it was opened"],
  ["clicked", "Delivered: a link in it was clicked"],
  ["bounced", "Not delivered: it bounced"],
  ["failed", "Not delivered: sending failed"],
  ["expired", "Not sent: it expired"],
  ["suppressed", "Not sent: it was suppressed"],
  ["cancelled", "Not sent: it was cancelled"],
  ["superseded", "Not sent: a newer message replaced it"],
  ["in_digest", "Merged into a digest"],
  ["unknown", "Outcome unknown: it may have arrived"],
  ["parked", "Parked until someone redrives or resolves it"],
]);

/** "Not sent" would be untrue in these states after a call whose outcome is unknown. */
const UNCERTAIN_HEADLINES = new Map([
  ["queued", "Waiting for a retry"],
  ["deferred", "Waiting for a retry"],
  ["failed", "Failed"],
  ["expired", "Expired"],
  ["suppressed", "Suppressed"],
  ["cancelled", "Cancelled"],
  ["superseded", "Replaced by a newer message"],
]);

export function headlineOf(delivery: Delivery): string {
  const shown = shownState(delivery);
  const uncertain = delivery.may_have_arrived && UNCERTAIN_HEADLINES.get(shown);
  return uncertain ? `${uncertain}, but an earlier attempt may have arrived` : (HEADLINES.get(shown) ?? shown);
}

/** Where to look next, if the state alone would mislead. */
export function adviceOf(delivery: Delivery): string | undefined {
  const { channel, unsubscribed_at } = delivery;
  if (shownState(delivery) !== "accepted" || unsubscribed_at || channel === "inbox") return undefined;
  return `No receipt has confirmed delivery. If it is missing, check ${channel === "email" ? "the spam folder and " : ""}the provider's log.`;
}

export type Evidence = "yes" | "no" | "not known";

/** A receipt, engagement or being in the inbox proves delivery. Their absence proves nothing. */
export function evidenceOf(delivery: Delivery): [string, Evidence][] {
  const { state, channel, timeline = [], may_have_arrived, clicked_at } = delivery;
  const isSeen = timeline.some(({ receipt }) => receipt === "seen");
  const isAccepted =
    ["accepted", "delivered"].includes(state) || timeline.some(({ outcome }) => outcome === "accepted");
  const wasEngaged = clicked_at ?? delivery.opened_at ?? delivery.unsubscribed_at;
  const isDelivered = state === "delivered" || isSeen || wasEngaged || (channel === "inbox" && isAccepted);
  const otherwise = may_have_arrived && state !== "bounced" && !usesOutbox(delivery) ? "not known" : "no";
  return [
    [usesOutbox(delivery) ? "Stored in the outbox" : "Accepted by provider", isAccepted ? "yes" : otherwise],
    ["Delivered", isDelivered ? "yes" : otherwise],
    clicked_at ? ["Clicked", "yes"] : ["Seen", isSeen ? "yes" : otherwise],
  ];
}
