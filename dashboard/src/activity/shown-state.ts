// Refines the state `accepted`: the message may only be in an outbox, or its recipient may have opened it.
import type { Delivery, Notification } from "../api/notifications";

/** Whether it goes to the built-in outbox, or was stored by an outbox provider with another name. */
export const usesOutbox = ({ provider, provider_ref }: Delivery): boolean =>
  provider === "outbox" || /^outbox-\d+$/.test(provider_ref ?? "");

/** The state to show. `in_outbox` means that no real provider accepted any of the deliveries. */
export function shownState(subject: Notification | Delivery): string {
  const state = subject.display_state ?? subject.state;
  const deliveries = "deliveries" in subject ? subject.deliveries : [subject];
  const accepted = deliveries.filter((delivery) => ["accepted", "delivered"].includes(delivery.state));
  if (state !== "accepted" || !accepted.length) return state;
  if (accepted.every(usesOutbox)) return "in_outbox";
  if (accepted.some(({ clicked_at }) => clicked_at)) return "clicked";
  return accepted.some(({ opened_at }) => opened_at) ? "opened" : state;
}
