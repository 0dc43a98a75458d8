// The dialogs that stop and allow every message to one person.
import { blockRecipient, unblockRecipient } from "../api/recipients";
import type { Action } from "../ui/confirm.svelte";

const MAX_REASON_LENGTH = 500;

export const blockAll = (recipient: string): Action => ({
  label: "Block all messages",
  title: "Block all messages to this person?",
  description:
    "Nothing is sent to them on any channel, not even login codes, security alerts or messages that are already " +
    "waiting. Suppressed messages are not sent later, even after an unblock. Other people at the same address are " +
    "unaffected.",
  danger: true,
  // The typed reason may describe the person, so it stays out of the audit log, which an erasure does not cover.
  reason: "stored with the block",
  fields: [
    {
      name: "reason",
      label: "Reason",
      hint: "Shown to staff on this page, and included in an export of the person's data.",
      maxlength: MAX_REASON_LENGTH,
    },
  ],
  async run(confirmation, { reason = "" }) {
    await blockRecipient(recipient, reason.trim(), confirmation);
    return "All messages to this person are blocked.";
  },
});

export const unblock = (recipient: string): Action => ({
  label: "Unblock",
  title: "Unblock this person?",
  description:
    "Messages are sent to them again, as far as their preferences and suppressions allow. Those that the block has " +
    "suppressed are not sent.",
  async run(confirmation) {
    await unblockRecipient(recipient, confirmation);
    return "The person is unblocked.";
  },
});
