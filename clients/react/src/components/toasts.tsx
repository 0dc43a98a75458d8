"use client";

import { type CSSProperties, useCallback, useEffect, useRef, useState } from "react";

import { type Categories, includesCategory, type Message } from "../core/inbox-data.js";
import { useInbox, useOnMessage } from "../hooks.js";
import { useBelfry } from "../provider.js";
import { MessageContent, type MessageHandlers, titleOf } from "./message-content.js";
import { Tool } from "./tool.js";

/** Further toasts wait for their turn. */
const MAX_VISIBLE = 3;

export interface ToastsProps extends MessageHandlers {
  /** The categories that get a toast. Defaults to all. */
  categories?: Categories;
  /** How long a toast stays without the pointer or the focus on it. Defaults to 6,000; `Infinity` waits for a click. */
  durationMs?: number;
  className?: string;
  style?: CSSProperties;
}

/** Shows and announces each message as it arrives. */
export function Toasts({ categories = [], durationMs = 6_000, className = "", style, ...handlers }: ToastsProps) {
  const { texts, theme } = useBelfry();
  const { messages } = useInbox();
  const [ids, setIds] = useState<string[]>([]);
  const previousFocus = useRef<HTMLElement | null>(null);
  useOnMessage((message) => {
    if (includesCategory(categories, message.category)) setIds((current) => [...current, message.id]);
  });
  const remove = useCallback((id: string) => setIds((current) => current.filter((other) => other !== id)), []);
  // A toast ends for good when its message is read or leaves the list, as it does when the workspace changes.
  const waiting = ids.flatMap((id) => messages.filter((message) => message.id === id && message.state === "unread"));
  if (waiting.length < ids.length) setIds(waiting.map(({ id }) => id));
  return (
    <section
      className={`belfry belfry-toasts ${className}`}
      style={style}
      data-theme={theme}
      aria-label={texts.toastsLabel}
      aria-live="polite"
      onFocus={({ currentTarget, relatedTarget }) => {
        if (!currentTarget.contains(relatedTarget)) previousFocus.current = relatedTarget as HTMLElement | null;
      }}
    >
      {waiting.slice(0, MAX_VISIBLE).map((message) => (
        <Toast
          key={message.id}
          message={message}
          durationMs={durationMs}
          remove={remove}
          restoreFocus={() => previousFocus.current?.focus({ preventScroll: true })}
          {...handlers}
        />
      ))}
    </section>
  );
}

interface ToastProps extends MessageHandlers {
  message: Message;
  durationMs: number;
  remove: (id: string) => void;
  restoreFocus: () => void;
}

function Toast({ message, durationMs, remove, restoreFocus, ...handlers }: ToastProps) {
  const { client, texts } = useBelfry();
  const [isHovered, setHovered] = useState(false);
  const [isFocused, setFocused] = useState(false);
  const { id } = message;
  useEffect(() => {
    if (isHovered || isFocused || durationMs === Infinity) return;
    const timer = setTimeout(() => remove(id), durationMs);
    return () => clearTimeout(timer);
  }, [isHovered, isFocused, durationMs, remove, id]);

  function dismiss() {
    if (isFocused) restoreFocus();
    remove(id);
  }

  function open() {
    dismiss();
    void client.inbox.markRead(id);
  }

  return (
    <div
      className="belfry-toast"
      onPointerEnter={() => setHovered(true)}
      onPointerLeave={() => setHovered(false)}
      onFocus={() => setFocused(true)}
      onBlur={() => setFocused(false)}
      onKeyDown={({ key }) => key === "Escape" && dismiss()}
    >
      <MessageContent message={message} onClick={open} {...handlers} />
      <Tool icon="close" label={texts.dismiss} subject={titleOf(message)} onClick={dismiss} />
    </div>
  );
}
