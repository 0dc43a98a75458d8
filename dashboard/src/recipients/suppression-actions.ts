// The dialogs that stop messages to an address.
import { request } from "../api/client";
import { previewStopEmail, stopEmail, type EmailStop, type EmailTarget } from "../api/recipients";
import { channelLabel } from "../ui/channels";
import type { Action } from "../ui/confirm.svelte";

const CHANNELS = ["email", "sms", "whatsapp"].map((value) => ({ value, label: channelLabel(value) }));

const KINDS = [
  { value: "unsubscribe", label: "Unsubscribe: required messages are still sent" },
  { value: "complaint", label: "Complaint: required messages are still sent" },
  { value: "manual", label: "Manual: blocks everything, including login codes" },
  { value: "hard_bounce", label: "Hard bounce: blocks everything, including login codes" },
];

const describeStillSent = ({ still_sent }: EmailStop): string =>
  still_sent.length
    ? `Still sent: ${still_sent.map(({ title }) => title).join("; ")}.`
    : "No email at all is sent to it, not even login codes.";

export const stopEmailTo = (target: EmailTarget): Action => ({
  label: "Stop email to this address",
  description:
    "This stops all email that people can opt out of, in every workspace, however it is addressed. Other channels stay as they are. To undo it, remove the suppression.",
  async impact() {
    const preview = await previewStopEmail(target);
    return `Email to ${preview.address} ${preview.stopped ? "is already stopped" : "will stop"}. ${describeStillSent(preview)}`;
  },
  async run(confirmation) {
    const result = await stopEmail(target, confirmation);
    return `Email to ${result.address} is stopped. ${describeStillSent(result)}`;
  },
});

export const addSuppression = (address: string): Action => ({
  label: "Add suppression",
  description: "Messages to the address are suppressed in every workspace, until someone removes the suppression.",
  fields: [
    { name: "channel", label: "Channel", options: CHANNELS, value: /^\+\d/.test(address) ? "sms" : "email" },
    {
      name: "address",
      label: "Address",
      hint: "An email address, or a phone number with its country code.",
      value: address,
    },
    { name: "kind", label: "Kind", options: KINDS, value: "unsubscribe" },
    {
      name: "category",
      label: "Category (optional)",
      hint: "Blocks only this category, or this class and its categories.",
      optional: true,
    },
    {
      name: "note",
      label: "Note (optional)",
      hint: "Every user can read it, so leave the address out.",
      optional: true,
    },
  ],
  async run(confirmation, values) {
    const body = { ...values, address: values.address?.trim(), keep_longer: true };
    await request("POST", "/v1/suppressions", { ...confirmation, body });
    return "The suppression is added.";
  },
});
