// What support staff can do about a notification.
import { request } from "../../api/client";
import type { Delivery, Notification } from "../../api/notifications";
import type { Action } from "../../ui/confirm.svelte";

/** `after_send` is the send that was on the screen, so that two people who confirm at once cause one message. */
const resend =
  ({ id, send }: Delivery, verb: string): Action["run"] =>
  (confirmation) =>
    request("POST", `/v1/deliveries/${id}/${verb}`, { ...confirmation, body: { after_send: send } });

export const redrive = (delivery: Delivery): Action => ({
  label: "Redrive",
  description: delivery.may_have_arrived
    ? "This may be a second copy, because an earlier attempt may have arrived."
    : "Nobody has received it. It is tried again as the same message.",
  run: resend(delivery, "redrive"),
});

export const sendAgain = (delivery: Delivery): Action => ({
  label: "Send again",
  description: delivery.may_have_arrived
    ? "This may be a second copy: it is sent as a new message."
    : "It is sent as a new message, unless a suppression or another rule prevents that.",
  run: resend(delivery, "send-again"),
});

export const resolve = ({ id }: Delivery): Action => ({
  label: "Resolve",
  description: "Record what you found out, for example in the provider's log. Nothing is sent.",
  fields: [
    {
      name: "to",
      label: "Outcome",
      options: [
        { value: "delivered", label: "It was delivered" },
        { value: "failed", label: "It failed" },
      ],
    },
  ],
  run: (confirmation, { to }) =>
    request("POST", `/v1/deliveries/${id}/resolve`, { ...confirmation, body: { to, why: confirmation.why } }),
});

export const cancel = ({ id }: Notification): Action => ({
  label: "Cancel notification",
  description: "Its waiting deliveries are not sent. A call to a provider that is in progress cannot be recalled.",
  run: (confirmation) =>
    request("POST", `/v1/notifications/${id}/cancel`, { ...confirmation, body: { why: confirmation.why } }),
});
