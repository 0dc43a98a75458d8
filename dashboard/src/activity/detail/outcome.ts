// Answers "did it arrive, and if not, why?" for one delivery.
import type { Delivery } from "../../api/notifications";
import { reasonLabel } from "../labels";
import { shownState } from "../shown-state";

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

/** The server's reasons that only repeat a headline. */
const OBVIOUS =
  /^(It arrived|Stored in the outbox|Waiting for its scheduled time|A worker is sending|Cancelled(?!:)).*?\./;

/** What the headline leaves open: the cause, or where to look for a message that nobody has confirmed. */
export function explanationOf(delivery: Delivery): string {
  const place = `${delivery.channel === "email" ? "the spam folder and " : ""}the provider's log`;
  const advice = delivery.unsubscribed_at ? "" : ` If it is missing, check ${place}.`;
  return reasonLabel(delivery)
    .replace(OBVIOUS, "")
    .replace(/^The provider accepted it; (.*?\.)/, `$1${advice}`)
    .replace(/^(Suppressed|Bounced|Failed|Cancelled): /, "")
    .trim()
    .replace(/^./, (first) => first.toUpperCase());
}
