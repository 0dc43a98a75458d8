"use client";

import * as Popover from "@radix-ui/react-popover";
import { type CSSProperties, type ReactNode, useRef, useState } from "react";

import { useUnreadCount } from "../hooks.js";
import { useBelfry } from "../provider.js";
import { Icon } from "./icon.js";
import { InboxPanel, type PanelOptions } from "./inbox-panel.js";

export interface InboxProps extends PanelOptions {
  /** A bell that opens a popover, which is the default, or the list itself. */
  variant?: "popover" | "inline";
  /** The side of the bell on which the popover opens, if there is room. Defaults to `bottom`. */
  side?: "top" | "right" | "bottom" | "left";
  /** Defaults to `end`. */
  align?: "start" | "center" | "end";
  /** The element into which the popover is rendered. Defaults to `document.body`. */
  container?: Element | null;
  /** Replaces the icon and the badge inside the bell's button. */
  renderBell?: (unreadCount: number) => ReactNode;
  /** Applied to the popover or the inline list, like `style`. */
  className?: string;
  style?: CSSProperties;
}

/** The recipient's in-app messages. */
export function Inbox(props: InboxProps) {
  const { variant, side, align = "end", container, renderBell, className = "", style, ...panelOptions } = props;
  const { texts, theme } = useBelfry();
  const unreadCount = useUnreadCount();
  const [isOpen, setOpen] = useState(false);
  const popover = useRef<HTMLDivElement>(null);
  const panelProps = { style, "data-theme": theme, "aria-label": texts.inboxTitle };
  const announcement = (
    <span className="belfry-hidden" role="status">
      {unreadCount > 0 && texts.unreadAnnouncement(unreadCount)}
    </span>
  );
  if (variant === "inline") {
    return (
      <section className={`belfry belfry-inbox ${className}`} {...panelProps}>
        <InboxPanel {...panelOptions} />
        {announcement}
      </section>
    );
  }
  return (
    <Popover.Root open={isOpen} onOpenChange={setOpen}>
      <Popover.Trigger className="belfry belfry-bell" data-theme={theme} aria-label={texts.bellLabel(unreadCount)}>
        {renderBell ? renderBell(unreadCount) : <Bell unreadCount={unreadCount} />}
      </Popover.Trigger>
      {announcement}
      <Popover.Portal container={container}>
        <Popover.Content
          ref={popover}
          className={`belfry belfry-inbox belfry-popover ${className}`}
          {...panelProps}
          side={side}
          align={align}
          sideOffset={6}
          collisionPadding={8}
          onOpenAutoFocus={(event) => {
            // The first control marks everything as read, which a second press of Enter must not do.
            event.preventDefault();
            popover.current?.focus({ preventScroll: true });
          }}
        >
          <InboxPanel {...panelOptions} onOpen={() => setOpen(false)} />
        </Popover.Content>
      </Popover.Portal>
    </Popover.Root>
  );
}

function Bell({ unreadCount }: { unreadCount: number }) {
  return (
    <>
      <Icon name="bell" />
      {unreadCount > 0 && <span className="belfry-badge">{unreadCount > 99 ? "99+" : unreadCount}</span>}
    </>
  );
}
