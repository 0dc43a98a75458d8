import { type MouseEvent, type ReactNode, useRef } from "react";

import type { InboxFilter, Message, MessageAction } from "../core/inbox.js";
import { safeLink } from "../core/links.js";
import { useBelfry } from "../provider.js";
import { moveFocusFrom } from "./focus.js";
import { Icon, type IconName } from "./icon.js";
import { RelativeTime } from "./relative-time.js";

/** What `renderMessage` gets besides the message. */
export interface MessageControls {
  /** The built-in row, to wrap or to return for other messages. */
  defaultItem: ReactNode;
  markRead: () => void;
  markUnread: () => void;
  archive: () => void;
}

export interface MessageOptions {
  /** Called when a message is clicked. Call `event.preventDefault()` to keep its link from being followed. */
  onMessageClick?: (message: Message, event: MouseEvent) => void;
  /** Called when one of a message's `actions` is clicked. Without it, only actions with a link are shown. */
  onActionClick?: (action: MessageAction, message: Message, event: MouseEvent) => void;
  /** Replaces the content of a message's list item. */
  renderMessage?: (message: Message, controls: MessageControls) => ReactNode;
}

interface MessageItemProps extends MessageOptions {
  message: Message;
  filter: InboxFilter;
  /** Called after a click that leads somewhere. */
  onOpen?: () => void;
}

export function MessageItem({
  message,
  filter,
  onOpen,
  onMessageClick,
  onActionClick,
  renderMessage,
}: MessageItemProps) {
  const { client, texts } = useBelfry();
  const item = useRef<HTMLLIElement>(null);
  const { id, state, content } = message;
  const title = content.title || content.body || message.class;
  const isUnread = state === "unread";

  const change = (action: (id: string) => unknown, staysIn: InboxFilter[]) => () => {
    if (!staysIn.includes(filter)) moveFocusFrom(item.current);
    action(id);
  };
  const markRead = change(client.inbox.markRead, ["all"]);
  const markUnread = change(client.inbox.markUnread, ["all", "unread"]);
  const archive = change(client.inbox.archive, ["archived"]);

  function open(event: MouseEvent, leadsSomewhere: boolean) {
    if (isUnread) markRead();
    if (leadsSomewhere && !event.metaKey && !event.ctrlKey) onOpen?.();
  }

  const link = safeLink(content.link);
  const actions = (content.actions ?? []).filter((action) => onActionClick || safeLink(action.link));
  const defaultItem = (
    <div className="belfry-message" data-state={state}>
      <div className="belfry-message-content">
        <LinkOrButton
          className="belfry-message-open"
          link={link}
          onClick={(event) => {
            onMessageClick?.(message, event);
            open(event, Boolean(link || onMessageClick));
          }}
        >
          {isUnread && <span className="belfry-dot" role="img" aria-label={texts.unread} />}
          <span className="belfry-message-title" dir="auto">
            {title}
          </span>
          {content.title && content.body && (
            <span className="belfry-message-body" dir="auto">
              {content.body}
            </span>
          )}
          <RelativeTime time={message.created_at} />
        </LinkOrButton>
        {actions.length > 0 && (
          <div className="belfry-message-actions">
            {actions.map((action, index) => (
              <LinkOrButton
                key={index}
                className="belfry-button"
                link={safeLink(action.link)}
                onClick={(event) => {
                  onActionClick?.(action, message, event);
                  open(event, true);
                }}
              >
                {action.title}
              </LinkOrButton>
            ))}
          </div>
        )}
      </div>
      <div className="belfry-message-tools">
        {state === "archived" ? (
          <Tool icon="restore" label={texts.unarchive} subject={title} onClick={markRead} />
        ) : (
          <>
            <Tool
              icon={isUnread ? "check" : "circle"}
              label={isUnread ? texts.markRead : texts.markUnread}
              subject={title}
              onClick={isUnread ? markRead : markUnread}
            />
            <Tool icon="archive" label={texts.archive} subject={title} onClick={archive} />
          </>
        )}
      </div>
    </div>
  );
  const controls = { defaultItem, markRead, markUnread, archive };
  return <li ref={item}>{renderMessage ? renderMessage(message, controls) : defaultItem}</li>;
}

interface LinkOrButtonProps {
  link: string | undefined;
  className: string;
  onClick: (event: MouseEvent) => void;
  children: ReactNode;
}

function LinkOrButton({ link, ...props }: LinkOrButtonProps) {
  return link ? <a href={link} {...props} /> : <button type="button" {...props} />;
}

function Tool(props: { icon: IconName; label: string; subject: string; onClick: () => void }) {
  const { icon, label, subject, onClick } = props;
  return (
    <button type="button" className="belfry-tool" title={label} aria-label={`${label}: ${subject}`} onClick={onClick}>
      <Icon name={icon} />
    </button>
  );
}
