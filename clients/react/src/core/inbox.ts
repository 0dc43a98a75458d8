import type { Session } from "./session.js";
import { type ErrorListener, Store } from "./store.js";
import { type Backoff, inboxVersions, reconnectDelay, waitToReconnect } from "./stream.js";

/** The number of messages that one request can list or mark. */
const MAX_PAGE_SIZE = 200;

export type MessageState = "unread" | "read" | "archived";
/** `all` is every message that is not archived. */
export type InboxFilter = "all" | "unread" | "archived";

export interface MessageAction {
  id: string;
  title: string;
  link?: string;
}

export interface Message {
  id: string;
  notification: string;
  class: string;
  state: MessageState;
  created_at: string;
  /** The push payload. All of it is plain text; pass links through `safeLink`. */
  content: {
    title?: string;
    body?: string;
    link?: string;
    image?: string;
    actions?: MessageAction[];
    data?: Record<string, unknown>;
  };
}

export interface MessageList {
  /** Newest first. */
  messages: readonly Message[];
  hasMore: boolean;
}

export interface InboxData {
  /** The lists that have been loaded: `all`, and those that are being watched. */
  lists: Partial<Record<InboxFilter, MessageList>>;
  unreadCount: number;
  connection: "connecting" | "live" | "reconnecting";
}

interface InboxPage {
  data: Message[];
  has_more: boolean;
  next_cursor?: string;
  unread: number;
  last_event_id: string;
}

/**
 * A recipient's messages. Each change, including a removal, reloads the visible lists instead of patching them, which
 * keeps them full and in order.
 */
export class InboxStore extends Store<InboxData> {
  readonly #pageSize: number;
  readonly #backoff: Backoff;
  /** The lists to load, with how many messages each shows and how many watchers it has. */
  readonly #views = new Map<InboxFilter, { limit: number; watchers: number }>();
  #loadedEventId?: string;

  constructor(session: Session, onError: ErrorListener, pageSize: number, backoff: Backoff) {
    super(session, onError, { lists: {}, unreadCount: 0, connection: "connecting" });
    if (!Number.isInteger(pageSize) || pageSize < 1 || pageSize > MAX_PAGE_SIZE) {
      throw new RangeError(`Belfry: \`pageSize\` must be an integer from 1 to ${MAX_PAGE_SIZE}.`);
    }
    this.#pageSize = pageSize;
    this.#backoff = backoff;
    this.#views.set("all", { limit: pageSize, watchers: 1 });
  }

  /** Keeps a filtered list loaded, until the returned function is called. */
  readonly watch = (filter: InboxFilter): (() => void) => {
    const view = this.#views.get(filter) ?? { limit: this.#pageSize, watchers: 0 };
    this.#views.set(filter, view);
    if (view.watchers++ === 0) void this.refresh();
    return () => {
      if (--view.watchers === 0) this.#views.delete(filter);
    };
  };

  /** Extends a list by one page. */
  readonly loadMore = (filter: InboxFilter = "all"): Promise<boolean> => {
    const view = this.#views.get(filter);
    const shown = this.getSnapshot().lists[filter]?.messages.length ?? 0;
    if (view) view.limit = shown + this.#pageSize;
    return this.refresh();
  };

  readonly markRead = (...ids: string[]): Promise<boolean> => this.#mark(ids, "read");
  readonly markUnread = (...ids: string[]): Promise<boolean> => this.#mark(ids, "unread");
  readonly archive = (...ids: string[]): Promise<boolean> => this.#mark(ids, "archived");

  /** Marks every unread message as read, including those that are not loaded. */
  readonly markAllRead = (): Promise<boolean> =>
    this.write(
      (inbox) => ({ ...withState(inbox, ({ state }) => state === "unread", "read"), unreadCount: 0 }),
      async () => {
        const unread = await this.#fetchList("unread", MAX_PAGE_SIZE);
        const ids = unread.data.map(({ id }) => id);
        // Only an inbox that is larger than a page needs `mark-all`, which version 0.2 lacks.
        if (!unread.has_more) return this.#sendState(ids, "read");
        return this.#send("POST", "mark-all", { state: "read", up_to: ids[0] });
      },
    );

  #mark(ids: string[], state: MessageState): Promise<boolean> {
    return this.write(
      (inbox) => withState(inbox, ({ id }) => ids.includes(id), state),
      () => this.#sendState(ids, state),
    );
  }

  #sendState(ids: string[], state: MessageState) {
    return this.#send("PUT", "state", { ids, state });
  }

  async #send(method: string, action: string, body: object) {
    const { unread } = await this.session.json<{ unread: number }>(`inbox/{id}/${action}`, { method, body });
    return (inbox: InboxData) => ({ ...inbox, unreadCount: unread });
  }

  async #fetchList(filter: InboxFilter, limit: number, cursor?: string): Promise<InboxPage> {
    const query = `${filter === "all" ? "" : `&state=${filter}`}${cursor ? `&cursor=${cursor}` : ""}`;
    const page = await this.session.json<InboxPage>(`inbox/{id}?limit=${Math.min(limit, MAX_PAGE_SIZE)}${query}`);
    if (limit <= MAX_PAGE_SIZE || !page.next_cursor) return page;
    const rest = await this.#fetchList(filter, limit - MAX_PAGE_SIZE, page.next_cursor);
    return { ...page, data: [...page.data, ...rest.data], has_more: rest.has_more };
  }

  protected async load() {
    const lists: InboxData["lists"] = {};
    let oldest: InboxPage | undefined;
    // One after the other, so that no list is older than the first one's event id.
    for (const [filter, { limit }] of [...this.#views]) {
      const page = await this.#fetchList(filter, limit);
      lists[filter] = { messages: page.data, hasMore: page.has_more };
      oldest ??= page;
    }
    return (inbox: InboxData) => {
      this.#loadedEventId = oldest?.last_event_id;
      return { ...inbox, lists, unreadCount: oldest?.unread ?? 0 };
    };
  }

  protected override async run(signal: AbortSignal): Promise<void> {
    for (let failures = 0; !signal.aborted;) {
      let error;
      try {
        // Loading first keeps the inbox current even if no stream can be opened.
        if (await this.refresh()) await this.#follow(signal, () => (failures = 0));
        error = this.getSnapshot().error;
      } catch (cause) {
        if (!signal.aborted) error = this.report(cause);
      }
      if (signal.aborted) return;
      // A stream also ends without an error, whenever its token expires.
      if (error) this.update({ connection: "reconnecting" });
      await waitToReconnect(reconnectDelay(this.#backoff, failures++, error?.retryAfterMs), signal);
    }
  }

  /** Reloads after each change, until the stream ends or a load fails. */
  async #follow(signal: AbortSignal, onHealthy: () => void): Promise<void> {
    for await (const { eventId, unreadCount } of inboxVersions(this.session, signal)) {
      const isLoaded = eventId === this.#loadedEventId && unreadCount === this.getSnapshot().unreadCount;
      if (!isLoaded && !(await this.refresh())) return;
      if (signal.aborted) return;
      onHealthy();
      if (this.getSnapshot().connection !== "live") this.update({ connection: "live" });
    }
  }
}

/** Returns the inbox after the selected messages have been set to `state`. */
function withState(inbox: InboxData, isSelected: (message: Message) => boolean, state: MessageState): InboxData {
  const lists: InboxData["lists"] = {};
  const unreadChanges = new Map<string, number>();
  const apply = (message: Message) => {
    if (!isSelected(message)) return message;
    unreadChanges.set(message.id, Number(state === "unread") - Number(message.state === "unread"));
    return { ...message, state };
  };
  for (const [filter, list] of Object.entries(inbox.lists) as [InboxFilter, MessageList][]) {
    const belongs = (message: Message) => (filter === "all" ? message.state !== "archived" : message.state === filter);
    lists[filter] = { ...list, messages: list.messages.map(apply).filter(belongs) };
  }
  const unreadCount = [...unreadChanges.values()].reduce((sum, change) => sum + change, inbox.unreadCount);
  return { ...inbox, lists, unreadCount: Math.max(0, unreadCount) };
}
