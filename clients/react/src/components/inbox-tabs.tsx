import type { ComponentProps, KeyboardEvent } from "react";

import type { Categories } from "../core/inbox-data.js";
import { useUnreadCount } from "../hooks.js";
import { useBelfry } from "../provider.js";

export interface InboxTab {
  label: string;
  /** The categories whose messages the tab shows. Defaults to all. */
  categories?: Categories;
}

interface InboxTabsProps {
  tabs: readonly InboxTab[];
  selected: number;
  onSelect: (index: number) => void;
  panelId: string;
}

/** Follows the ARIA tabs pattern: one tab stop, in which the arrow keys, Home and End select. */
export function InboxTabs({ tabs, selected, onSelect, panelId }: InboxTabsProps) {
  const { texts } = useBelfry();

  function selectByKey(event: KeyboardEvent) {
    const step = getComputedStyle(event.currentTarget).direction === "rtl" ? -1 : 1;
    const target = { ArrowRight: selected + step, ArrowLeft: selected - step, Home: 0, End: -1 }[event.key];
    if (target === undefined || event.altKey || event.metaKey) return;
    event.preventDefault();
    const index = (target + tabs.length) % tabs.length;
    event.currentTarget.querySelectorAll("button")[index]?.focus();
    onSelect(index);
  }

  return (
    <div className="belfry-filters" role="tablist" aria-label={texts.tabsLabel} onKeyDown={selectByKey}>
      {tabs.map((tab, index) => (
        <Tab
          key={index}
          tab={tab}
          aria-selected={index === selected}
          aria-controls={panelId}
          tabIndex={index === selected ? 0 : -1}
          onClick={() => onSelect(index)}
        />
      ))}
    </div>
  );
}

function Tab({ tab, ...props }: ComponentProps<"button"> & { tab: InboxTab }) {
  const { texts } = useBelfry();
  const count = useUnreadCount(tab);
  const name = count > 0 ? `${tab.label}, ${texts.unreadAnnouncement(count)}` : undefined;
  return (
    <button type="button" role="tab" aria-label={name} {...props}>
      {tab.label} {count > 0 && <span className="belfry-pill">{count}</span>}
    </button>
  );
}
