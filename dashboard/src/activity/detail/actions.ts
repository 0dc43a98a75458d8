// What support staff can do about a notification.
import { request } from "../../api/client";
import { readNotification, type Delivery, type Notification } from "../../api/notifications";
import type { Action } from "../../ui/confirm.svelte";
import { reasonLabel } from "../labels";
import { headlineOf } from "./outcome";

const CHECK_COUNT = 6;
const CHECK_PAUSE_MS = 400;

/** Suppressions and other rules apply when a worker takes the message, which is usually at once. */
async function reportResend(id: string): Promise<string> {
  for (let check = 0; check < CHECK_COUNT; check++) {
    await new Promise((resolve) => setTimeout(resolve, CHECK_PAUSE_MS));
    const notification = await readNotification(id).catch(() => undefined);
    const delivery = notification?.deliveries.find((other) => other.id === id);
    if (!delivery || ["queued", "sending"].includes(delivery.state)) continue;
    if (delivery.state !== "suppressed") return `${headlineOf(delivery)}.`;
    throw new Error(`It was not sent. ${reasonLabel(delivery)} The recipient's page shows what stops their messages.`);
  }
  return "It is queued to be sent.";
}

/** `after_send` is the send that was on the screen, so that two people who confirm at once cause one message. */
const resend =
  ({ id, send }: Delivery, verb: string): Action["run"] =>
  async (confirmation) => {
    await request("POST", `/v1/deliveries/${id}/${verb}`, { ...confirmation, body: { after_send: send } });
    return reportResend(id);
  };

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
    : delivery.state === "suppressed"
      ? "It was suppressed. Unless that has been undone on the recipient's page, it will be suppressed again."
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
