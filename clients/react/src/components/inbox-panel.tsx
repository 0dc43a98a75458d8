import { type ReactNode, useId, useState } from "react";

import type { ListFilter } from "../core/inbox-data.js";
import { useInbox } from "../hooks.js";
import { useBelfry } from "../provider.js";
import { Icon } from "./icon.js";
import { type InboxTab, InboxTabs } from "./inbox-tabs.js";
import { MessageItem, type MessageOptions } from "./message-item.js";
import { LoadMore, Placeholder, SaveError } from "./states.js";

const FILTERS = ["all", "unread", "archived"] as const;
const EMPTY_TEXTS = {
  all: "emptyAll",
  unread: "emptyUnread",
  archived: "emptyArchived",
  snoozed: "emptySnoozed",
} as const;
const EMPTY_ICONS = { all: "bell", unread: "bell", archived: "archive", snoozed: "clock" } as const;

export interface PanelOptions extends MessageOptions {
  /** Shown below the messages; for example, a link to your settings page. */
  footer?: ReactNode;
  /** Divides the messages by category. The filters then move into a menu. */
  tabs?: readonly InboxTab[];
  /** Whether to offer snoozing. Defaults to true. */
  showSnooze?: boolean;
}

/** The heading, filters and messages, which are the same in the popover and inline. */
export function InboxPanel({
  footer,
  tabs = [],
  showSnooze = true,
  ...itemProps
}: PanelOptions & { onOpen?: () => void }) {
  const { texts } = useBelfry();
  const [filter, setFilter] = useState<ListFilter>("all");
  const [chosenTab, chooseTab] = useState(0);
  const tabIndex = chosenTab < tabs.length ? chosenTab : 0;
  const tab = tabs[tabIndex];
  const panelId = useId();
  const inbox = useInbox({ filter, categories: tab?.categories });
  const { messages, unreadCount, status } = inbox;
  const hasSnoozed = filter === "snoozed" || inbox.counts.some(({ snoozed }) => snoozed > 0);
  const filters: readonly ListFilter[] = hasSnoozed ? [...FILTERS, "snoozed"] : FILTERS;
  return (
    <>
      <div className="belfry-inbox-header">
        <h2 className="belfry-heading">{texts.inboxTitle}</h2>
        {tab && (
          <select
            className="belfry-input"
            aria-label={texts.filterLabel}
            value={filter}
            onChange={(event) => setFilter(event.target.value as ListFilter)}
          >
            {filters.map((name) => (
              <option key={name} value={name}>
                {texts[name]}
              </option>
            ))}
          </select>
        )}
        <button
          type="button"
          className="belfry-text-button"
          aria-disabled={unreadCount === 0}
          onClick={() => unreadCount > 0 && void inbox.markAllRead()}
        >
          {texts.markAllRead}
        </button>
      </div>
      {tab ? (
        <InboxTabs tabs={tabs} selected={tabIndex} onSelect={chooseTab} panelId={panelId} />
      ) : (
        <div className="belfry-filters" role="group" aria-label={texts.filterLabel}>
          {filters.map((name) => (
            <button key={name} type="button" aria-pressed={name === filter} onClick={() => setFilter(name)}>
              {texts[name]}
              {name === "unread" && unreadCount > 0 && <span className="belfry-pill">{unreadCount}</span>}
            </button>
          ))}
        </div>
      )}
      <div role="status">
        {status === "ready" && inbox.connection === "reconnecting" && (
          <p className="belfry-notice">{texts.reconnecting}</p>
        )}
      </div>
      <SaveError error={inbox.saveError} />
      <div
        key={`${tabIndex} ${filter}`}
        id={panelId}
        role={tab && "tabpanel"}
        aria-label={tab?.label}
        className="belfry-scroll"
        tabIndex={-1}
      >
        <Placeholder status={status} refresh={inbox.refresh} />
        {messages.length > 0 && (
          <ul className="belfry-list">
            {messages.map((message) => (
              <MessageItem key={message.id} message={message} filter={filter} canSnooze={showSnooze} {...itemProps} />
            ))}
          </ul>
        )}
        {status === "ready" && messages.length === 0 && !inbox.hasMore && (
          <div className="belfry-empty">
            <Icon name={EMPTY_ICONS[filter]} />
            <p>{texts[EMPTY_TEXTS[filter]]}</p>
          </div>
        )}
        {inbox.hasMore && <LoadMore loadMore={inbox.loadMore} />}
      </div>
      {footer && <div className="belfry-footer">{footer}</div>}
    </>
  );
}
