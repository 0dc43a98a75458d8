"use client";

import { useCallback, useEffect, useSyncExternalStore } from "react";

import type { InboxFilter, Message } from "./core/inbox.js";
import type { LoadState, Snapshot, Store } from "./core/store.js";
import { useBelfry } from "./provider.js";

const NO_MESSAGES: readonly Message[] = [];

function useSnapshot<Data extends object>(store: Store<Data>): Snapshot<Data> {
  return useSyncExternalStore(store.subscribe, store.getSnapshot, store.getServerSnapshot);
}

/** The recipient's messages, kept up to date. Actions show at once, and resolve to whether they were saved. */
export function useInbox({ filter = "all" }: { filter?: InboxFilter } = {}) {
  const { inbox } = useBelfry().client;
  const { lists, ...state } = useSnapshot(inbox);
  useEffect(() => inbox.watch(filter), [inbox, filter]);
  const loadMore = useCallback(() => inbox.loadMore(filter), [inbox, filter]);
  const { markRead, markUnread, archive, markAllRead, refresh } = inbox;
  const list = lists[filter];
  const status: LoadState["status"] = list ? "ready" : state.error ? "error" : "loading";
  const [messages, hasMore] = [list?.messages ?? NO_MESSAGES, list?.hasMore ?? false];
  return { ...state, status, messages, hasMore, loadMore, markRead, markUnread, archive, markAllRead, refresh };
}

/** The number of unread messages, which is 0 until the inbox has loaded. Renders again only when it changes. */
export function useUnreadCount(): number {
  const { inbox } = useBelfry().client;
  return useSyncExternalStore(
    inbox.subscribe,
    () => inbox.getSnapshot().unreadCount,
    () => 0,
  );
}

/** The recipient's preferences, by class and channel. */
export function usePreferences() {
  const { preferences } = useBelfry().client;
  return { ...useSnapshot(preferences), setChannel: preferences.setChannel, refresh: preferences.refresh };
}

/** The topics that the recipient subscribes to or has muted. */
export function useTopics() {
  const { topics } = useBelfry().client;
  const { mute, unmute, leave, loadMore, refresh } = topics;
  return { ...useSnapshot(topics), mute, unmute, leave, loadMore, refresh };
}
