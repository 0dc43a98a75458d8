import { type ReactNode, useState } from "react";

import type { InboxFilter } from "../core/inbox.js";
import { useInbox } from "../hooks.js";
import { useBelfry } from "../provider.js";
import { Icon } from "./icon.js";
import { MessageItem, type MessageOptions } from "./message-item.js";
import { LoadMore, Placeholder, SaveError } from "./states.js";

const FILTERS = ["all", "unread", "archived"] as const;
const EMPTY_TEXTS = { all: "emptyAll", unread: "emptyUnread", archived: "emptyArchived" } as const;

export interface PanelOptions extends MessageOptions {
  /** Shown below the messages; for example, a link to your settings page. */
  footer?: ReactNode;
}

/** The heading, filters and messages, which are the same in the popover and inline. */
export function InboxPanel({ footer, ...itemProps }: PanelOptions & { onOpen?: () => void }) {
  const { texts } = useBelfry();
  const [filter, setFilter] = useState<InboxFilter>("all");
  const inbox = useInbox({ filter });
  const { messages, unreadCount, status } = inbox;
  return (
    <>
      <div className="belfry-inbox-header">
        <h2 className="belfry-heading">{texts.inboxTitle}</h2>
        <button
          type="button"
          className="belfry-text-button"
          aria-disabled={unreadCount === 0}
          onClick={() => unreadCount > 0 && void inbox.markAllRead()}
        >
          {texts.markAllRead}
        </button>
      </div>
      <div className="belfry-filters" role="group" aria-label={texts.filterLabel}>
        {FILTERS.map((name) => (
          <button key={name} type="button" aria-pressed={name === filter} onClick={() => setFilter(name)}>
            {texts[name]}
            {name === "unread" && unreadCount > 0 && <span className="belfry-pill">{unreadCount}</span>}
          </button>
        ))}
      </div>
      <div role="status">
        {status === "ready" && inbox.connection === "reconnecting" && (
          <p className="belfry-notice">{texts.reconnecting}</p>
        )}
      </div>
      <SaveError error={inbox.saveError} />
      <div key={filter} className="belfry-scroll" tabIndex={-1}>
        <Placeholder status={status} refresh={inbox.refresh} />
        {messages.length > 0 && (
          <ul className="belfry-list">
            {messages.map((message) => (
              <MessageItem key={message.id} message={message} filter={filter} {...itemProps} />
            ))}
          </ul>
        )}
        {status === "ready" && messages.length === 0 && !inbox.hasMore && (
          <div className="belfry-empty">
            <Icon name={filter === "archived" ? "archive" : "bell"} />
            <p>{texts[EMPTY_TEXTS[filter]]}</p>
          </div>
        )}
        {inbox.hasMore && <LoadMore loadMore={inbox.loadMore} />}
      </div>
      {footer && <div className="belfry-footer">{footer}</div>}
    </>
  );
}
