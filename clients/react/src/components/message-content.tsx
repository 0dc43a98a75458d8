import type { MouseEvent, ReactNode } from "react";

import type { Message, MessageAction } from "../core/inbox-data.js";
import { safeLink } from "../core/links.js";
import { useBelfry } from "../provider.js";
import { Avatar } from "./avatar.js";
import { Icon } from "./icon.js";
import { RelativeTime } from "./relative-time.js";

export interface MessageHandlers {
  /** Called when a message is clicked. Call `event.preventDefault()` to keep its link from being followed. */
  onMessageClick?: (message: Message, event: MouseEvent) => void;
  /** Called when one of a message's `actions` is clicked. Without it, only actions with a link are shown. */
  onActionClick?: (action: MessageAction, message: Message, event: MouseEvent) => void;
}

interface MessageContentProps extends MessageHandlers {
  message: Message;
  /** Called after either handler. */
  onClick: (event: MouseEvent, leadsSomewhere: boolean) => void;
}

export const titleOf = (message: Message): string => message.content.title || message.content.body || message.class;

/** A message's avatar, text and actions, which are the same in the list and in a toast. */
export function MessageContent({ message, onClick, onMessageClick, onActionClick }: MessageContentProps) {
  const { texts, locale } = useBelfry();
  const { actor, content, snoozed_until: snoozedUntil } = message;
  const link = safeLink(content.link);
  const actions = (content.actions ?? []).filter((action) => onActionClick || safeLink(action.link));
  const hasAvatar = actor && Boolean(actor.name || actor.avatar_url);

  function renderAction(action: MessageAction, index: number) {
    const actionLink = safeLink(action.link);
    const isCompleted = message.completed_actions?.includes(action.id);
    const isDisabled = Boolean(message.completed_actions?.length) && !actionLink;
    return (
      <LinkOrButton
        key={index}
        className={isCompleted ? "belfry-button belfry-completed" : "belfry-button"}
        link={actionLink}
        aria-label={isCompleted ? `${action.title}: ${texts.completed}` : undefined}
        aria-disabled={isDisabled}
        onClick={(event) => {
          if (isDisabled) return;
          onActionClick?.(action, message, event);
          onClick(event, true);
        }}
      >
        {isCompleted && <Icon name="check" />}
        {action.title}
      </LinkOrButton>
    );
  }

  return (
    <div className={hasAvatar ? "belfry-message-content belfry-with-avatar" : "belfry-message-content"}>
      <LinkOrButton
        className="belfry-message-open"
        link={link}
        onClick={(event) => {
          onMessageClick?.(message, event);
          onClick(event, Boolean(link || onMessageClick));
        }}
      >
        {hasAvatar && <Avatar actor={actor} />}
        {message.state === "unread" && !snoozedUntil && (
          <span className="belfry-dot" role="img" aria-label={texts.unread} />
        )}
        <span className="belfry-message-title" dir="auto">
          {titleOf(message)}
        </span>
        {content.title && content.body && (
          <span className="belfry-message-body" dir="auto">
            {content.body}
          </span>
        )}
        {snoozedUntil ? (
          <time className="belfry-time" dateTime={snoozedUntil}>
            {texts.snoozedUntil(
              new Date(snoozedUntil).toLocaleString(locale, { dateStyle: "medium", timeStyle: "short" }),
            )}
          </time>
        ) : (
          <RelativeTime time={message.created_at} />
        )}
      </LinkOrButton>
      {actions.length > 0 && <div className="belfry-message-actions">{actions.map(renderAction)}</div>}
    </div>
  );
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
