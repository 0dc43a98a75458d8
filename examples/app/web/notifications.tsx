// The bell and the toasts.

import { Inbox, Toasts, type ToastsProps, useInbox } from "belfry-react";
import { navigate } from "wouter/use-browser-location";

const TABS = [
  { label: "Inbox" },
  { label: "Mentions", categories: ["mentions"] },
  { label: "Comments", categories: ["comments"] },
];

export function Notifications() {
  const { completeAction } = useInbox();
  const handlers: ToastsProps = {
    onMessageClick({ content }, event) {
      if (!content.link) return;
      event.preventDefault();
      navigate(new URL(content.link).pathname);
    },
    onActionClick: (action, message) => void completeAction(message.id, action.id),
  };
  return (
    <>
      <Inbox tabs={TABS} {...handlers} />
      <Toasts categories={["mentions"]} {...handlers} />
    </>
  );
}
