import type { Session } from "./session.js";
import { type ErrorListener, Store } from "./store.js";

const PAGE_SIZE = 50;
/** The largest page that the API returns. */
const MAX_REQUEST_SIZE = 1000;

/** A topic that the recipient subscribes to, has muted, or both. */
export interface Topic {
  topic: string;
  title?: string;
  brand?: string;
  subscribed: boolean;
  muted: boolean;
}

export interface TopicsData {
  /** Sorted by name. */
  topics: readonly Topic[];
  hasMore: boolean;
}

/** A recipient's topics. Only your backend can subscribe them to one. */
export class TopicsStore extends Store<TopicsData> {
  #limit = PAGE_SIZE;

  constructor(session: Session, onError: ErrorListener) {
    super(session, onError, { topics: [], hasMore: false });
  }

  readonly mute = (topic: string): Promise<boolean> => this.#change(topic, "PUT", "/mute", { muted: true });
  readonly unmute = (topic: string): Promise<boolean> => this.#change(topic, "DELETE", "/mute", { muted: false });
  readonly leave = (topic: string): Promise<boolean> => this.#change(topic, "DELETE", "", { subscribed: false });

  /** Extends the list by one page. */
  readonly loadMore = (): Promise<boolean> => {
    this.#limit = this.getSnapshot().topics.length + PAGE_SIZE;
    return this.refresh();
  };

  #change(name: string, method: string, suffix: string, fields: Partial<Topic>): Promise<boolean> {
    const apply = (item: Topic) => (item.topic === name ? { ...item, ...fields } : item);
    return this.write(
      (data) => ({ ...data, topics: data.topics.map(apply).filter(({ subscribed, muted }) => subscribed || muted) }),
      async () => {
        await this.session.request(`recipients/{id}/topics/${encodeURIComponent(name)}${suffix}`, { method });
        return undefined;
      },
    );
  }

  protected async load() {
    const [topics, limit] = [[] as Topic[], this.#limit];
    let cursor: string | undefined;
    // A page may be short, or even empty, and still have a successor.
    do {
      const query = new URLSearchParams({ limit: String(Math.min(MAX_REQUEST_SIZE, limit - topics.length)) });
      if (cursor) query.set("cursor", cursor);
      const page = await this.session.json<{ data: Topic[]; next_cursor?: string }>(`recipients/{id}/topics?${query}`);
      topics.push(...page.data);
      cursor = page.next_cursor;
    } while (cursor && topics.length < limit);
    return () => ({ topics, hasMore: cursor !== undefined });
  }
}
