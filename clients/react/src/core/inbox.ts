import { Arrivals } from "./arrivals.js";
import { fetchCounts, fetchList, type InboxPage, type ListQuery, MAX_PAGE_SIZE } from "./inbox-api.js";
import {
  type Categories,
  type InboxData,
  type ListKey,
  type Message,
  type MessageEdit,
  type MessageState,
  parseListKey,
  withAllRead,
  withEdit,
} from "./inbox-data.js";
import type { Session } from "./session.js";
import { type ErrorListener, Store } from "./store.js";
import { type Backoff, inboxVersions, reconnectDelay, type StreamOptions, waitToReconnect } from "./stream.js";

type View = ListQuery & { watchers: number };

/**
 * A recipient's messages. Each change, including a removal, reloads the visible lists instead of patching them, which
 * keeps them full and in order. The stream does not give a message's position, so a patched list would drift. Reloading
 * costs one request per change, tab and filter.
 */
export class InboxStore extends Store<InboxData> {
  readonly #pageSize: number;
  readonly #streamOptions: StreamOptions;
  /** The lists to load, with how many messages each shows and how many watchers it has. */
  readonly #views = new Map<ListKey, View>();
  readonly #mainView: View;
  readonly #arrivals = new Arrivals();
  readonly #messageListeners = new Set<(message: Message) => void>();
  /** Whether a load has succeeded since connecting, so that the next one finds only what has just arrived. */
  #isCaughtUp = false;
  #loadedEventId?: string;

  constructor(session: Session, onError: ErrorListener, pageSize: number, backoff: Backoff, streamWhileHidden = false) {
    super(session, onError, { lists: {}, unreadCount: 0, counts: [], connection: "connecting" });
    if (!Number.isInteger(pageSize) || pageSize < 1 || pageSize > MAX_PAGE_SIZE) {
      throw new RangeError(`Belfry: \`pageSize\` must be an integer from 1 to ${MAX_PAGE_SIZE}.`);
    }
    this.#pageSize = pageSize;
    this.#streamOptions = { backoff, streamWhileHidden };
    this.#mainView = { filter: "all", limit: pageSize, watchers: 1 };
    this.#views.set("all", this.#mainView);
  }

  /** Keeps a list loaded, until the returned function is called. `key` is a filter, or comes from `listKey`. */
  readonly watch = (key: ListKey): (() => void) => {
    const view = this.#views.get(key) ?? { ...parseListKey(key), limit: this.#pageSize, watchers: 0 };
    this.#views.set(key, view);
    if (view.watchers++ === 0) void this.refresh();
    return () => {
      if (--view.watchers === 0) this.#views.delete(key);
    };
  };

  /** Calls `listener` once for each message that arrives while connected, until the returned function is called. */
  readonly onMessage = (listener: (message: Message) => void): (() => void) => {
    if (this.#messageListeners.size === 0) {
      this.#isCaughtUp = false;
      void this.refresh();
    }
    const subscription = (message: Message) => queueMicrotask(() => listener(message));
    this.#messageListeners.add(subscription);
    const disconnect = this.subscribe(() => {});
    return () => {
      this.#messageListeners.delete(subscription);
      disconnect();
    };
  };

  /** Extends a list by one page. */
  readonly loadMore = (key: ListKey = "all"): Promise<boolean> => {
    const view = this.#views.get(key);
    const shown = this.getSnapshot().lists[key]?.messages.length ?? 0;
    if (view) view.limit = shown + this.#pageSize;
    return this.refresh();
  };

  readonly markRead = (...ids: string[]): Promise<boolean> => this.#mark(ids, "read");
  readonly markUnread = (...ids: string[]): Promise<boolean> => this.#mark(ids, "unread");
  readonly archive = (...ids: string[]): Promise<boolean> => this.#mark(ids, "archived");

  /** Marks every unread message as read, including older ones that are not loaded. */
  readonly markAllRead = (): Promise<boolean> => this.markCategoriesRead([]);

  /** Like `markAllRead`, for some categories. */
  readonly markCategoriesRead = async (categories: Categories): Promise<boolean> => {
    const isCurrent = this.isActive && this.getSnapshot().status === "ready";
    if (!isCurrent && !(await this.refresh())) return false;
    const { lists } = this.getSnapshot();
    const body = { state: "read", up_to: lists.all?.messages[0]?.id, category: categories.join(",") || undefined };
    return this.write(
      (inbox) => withAllRead(inbox, categories),
      () => this.#send("mark-all", body),
    );
  };

  /** Hides a message until a time, when it returns at the top, unread. */
  readonly snooze = (id: string, until: Date): Promise<boolean> =>
    this.#edit([id], () => ({ snoozed_until: until.toJSON() }), "snooze", { ids: [id], until });

  readonly unsnooze = (id: string): Promise<boolean> => {
    const edit: MessageEdit = ({ snoozed_until }) =>
      snoozed_until ? { snoozed_until: undefined, state: "unread" } : {};
    return this.#edit([id], edit, "snooze", { ids: [id], until: new Date(0) });
  };

  /** Records that one of a message's actions is done, and marks the message as read. Fails if another one is. */
  readonly completeAction = (id: string, action: string): Promise<boolean> => {
    const edit: MessageEdit = ({ state, completed_actions = [] }) => ({
      state: state === "unread" ? "read" : state,
      completed_actions: completed_actions.length ? completed_actions : [action],
    });
    return this.#edit([id], edit, "complete", { id, action });
  };

  #mark(ids: string[], state: MessageState): Promise<boolean> {
    const fields = state === "archived" ? { state, snoozed_until: undefined } : { state };
    return this.#edit(ids, () => fields, "state", { ids, state });
  }

  #edit(ids: string[], edit: MessageEdit, route: string, body: object): Promise<boolean> {
    return this.write(
      (inbox) => withEdit(inbox, ({ id }) => ids.includes(id), edit),
      () => this.#send(route, body),
    );
  }

  async #send(route: string, body: object) {
    const method = route === "state" ? "PUT" : "POST";
    const { unread } = await this.session.json<{ unread: number }>(`inbox/{id}/${route}`, { method, body });
    return (inbox: InboxData) => ({ ...inbox, unreadCount: unread });
  }

  protected async load() {
    // This list comes first, so that nothing is older than its event id.
    const newest = await fetchList(this.session, this.#mainView);
    const counts = await fetchCounts(this.session);
    const lists: InboxData["lists"] = {};
    for (const [key, view] of [...this.#views]) {
      const page = view === this.#mainView ? newest : await fetchList(this.session, view);
      lists[key] = { messages: page.data, hasMore: page.has_more };
    }
    if (this.#messageListeners.size > 0 && !this.#isCaughtUp) {
      // These can return to the list, and may be newer than all that it has now.
      const hidden = (["archived", "snoozed"] as const).map((filter) =>
        fetchList(this.session, { filter, limit: this.#pageSize }),
      );
      for (const { data } of await Promise.all(hidden)) this.#arrivals.skip(data);
    }
    const recent = await this.#withUnlistedArrivals(newest);
    return (inbox: InboxData) => {
      this.#loadedEventId = newest.last_event_id;
      this.#announce(recent);
      return { ...inbox, lists, counts, unreadCount: newest.unread };
    };
  }

  /** Extends the first page to every new message, because more than a page can arrive between two polls. */
  async #withUnlistedArrivals(newest: InboxPage): Promise<Message[]> {
    const oldest = newest.data.at(-1);
    const isAnnouncing = this.#messageListeners.size > 0 && this.#isCaughtUp;
    if (!isAnnouncing || !newest.next_cursor || !oldest || !this.#arrivals.isNew(oldest)) return newest.data;
    const next = await fetchList(this.session, { filter: "all", limit: MAX_PAGE_SIZE }, newest.next_cursor);
    return [...newest.data, ...(await this.#withUnlistedArrivals(next))];
  }

  #announce(messages: readonly Message[]): void {
    if (this.#messageListeners.size === 0) return;
    if (!this.#isCaughtUp) this.#arrivals.skip(messages);
    this.#isCaughtUp = true;
    for (const message of this.#arrivals.take(messages))
      this.#messageListeners.forEach((listener) => listener(message));
  }

  protected override async run(signal: AbortSignal): Promise<void> {
    for (let failures = 0; !signal.aborted;) {
      let error;
      this.#isCaughtUp = false;
      try {
        // Loading first keeps the inbox current even if no stream can be opened.
        if (await this.refresh()) await this.#follow(signal, () => (failures = 0));
        error = this.getSnapshot().error;
      } catch (cause) {
        if (!signal.aborted) error = this.report(cause);
      }
      if (signal.aborted) return;
      this.#isCaughtUp = false;
      // A stream also ends without an error, whenever its token expires.
      if (error) this.update({ connection: "reconnecting" });
      await waitToReconnect(reconnectDelay(this.#streamOptions.backoff, failures++, error?.retryAfterMs), signal);
    }
  }

  /** Reloads after each change, until the stream ends or a load fails. */
  async #follow(signal: AbortSignal, onHealthy: () => void): Promise<void> {
    for await (const { eventId, unreadCount } of inboxVersions(this.session, this.#streamOptions, signal)) {
      const isLoaded = eventId === this.#loadedEventId && unreadCount === this.getSnapshot().unreadCount;
      if (!isLoaded && !(await this.refresh())) return;
      if (signal.aborted) return;
      onHealthy();
      if (this.getSnapshot().connection !== "live") this.update({ connection: "live" });
    }
  }
}
