import { type MouseEvent, type ReactNode, useRef } from "react";

import type { ListFilter, Message } from "../core/inbox-data.js";
import { useBelfry } from "../provider.js";
import { moveFocusFrom } from "./focus.js";
import { MessageContent, type MessageHandlers, titleOf } from "./message-content.js";
import { SnoozeMenu } from "./snooze-menu.js";
import { Tool } from "./tool.js";

/** What `renderMessage` gets besides the message. */
export interface MessageControls {
  /** The built-in row, to wrap or to return for other messages. */
  defaultItem: ReactNode;
  markRead: () => void;
  markUnread: () => void;
  archive: () => void;
  snooze: (until: Date) => void;
  unsnooze: () => void;
}

export interface MessageOptions extends MessageHandlers {
  /** Replaces the content of a message's list item. */
  renderMessage?: (message: Message, controls: MessageControls) => ReactNode;
}

interface MessageItemProps extends MessageOptions {
  message: Message;
  filter: ListFilter;
  canSnooze: boolean;
  /** Called after a click that leads somewhere. */
  onOpen?: () => void;
}

export function MessageItem({ message, filter, canSnooze, onOpen, renderMessage, ...handlers }: MessageItemProps) {
  const { client, texts } = useBelfry();
  const item = useRef<HTMLLIElement>(null);
  const { id, state } = message;
  const title = titleOf(message);
  const isUnread = state === "unread" && !message.snoozed_until;

  const change = (action: (id: string) => unknown, staysIn: ListFilter[]) => () => {
    if (!staysIn.includes(filter)) moveFocusFrom(item.current);
    action(id);
  };
  const markRead = change(client.inbox.markRead, ["all"]);
  const markUnread = change(client.inbox.markUnread, ["all", "unread"]);
  const archive = change(client.inbox.archive, ["archived"]);
  const snooze = (until: Date) => change(() => client.inbox.snooze(id, until), ["snoozed"])();
  const unsnooze = change(client.inbox.unsnooze, ["all", "unread", "archived"]);

  function open(event: MouseEvent, leadsSomewhere: boolean) {
    if (isUnread) markRead();
    if (leadsSomewhere && !event.metaKey && !event.ctrlKey) onOpen?.();
  }

  function renderTools() {
    if (message.snoozed_until) return <Tool icon="undo" label={texts.unsnooze} subject={title} onClick={unsnooze} />;
    if (state === "archived") return <Tool icon="restore" label={texts.unarchive} subject={title} onClick={markRead} />;
    return (
      <>
        <Tool
          icon={isUnread ? "check" : "circle"}
          label={isUnread ? texts.markRead : texts.markUnread}
          subject={title}
          onClick={isUnread ? markRead : markUnread}
        />
        <Tool icon="archive" label={texts.archive} subject={title} onClick={archive} />
        {canSnooze && <SnoozeMenu subject={title} onSnooze={snooze} />}
      </>
    );
  }

  const defaultItem = (
    <div className="belfry-message" data-state={state}>
      <MessageContent message={message} onClick={open} {...handlers} />
      <div className="belfry-message-tools">{renderTools()}</div>
    </div>
  );
  const controls = { defaultItem, markRead, markUnread, archive, snooze, unsnooze };
  return <li ref={item}>{renderMessage ? renderMessage(message, controls) : defaultItem}</li>;
}
