import { InboxStore } from "./inbox.js";
import { PreferencesStore } from "./preferences.js";
import { type PushOptions, PushStore } from "./push.js";
import { Session, type SessionOptions } from "./session.js";
import { SlackStore } from "./slack.js";
import type { ErrorListener } from "./store.js";
import type { Backoff } from "./stream.js";
import { TopicsStore } from "./topics.js";

export type ClientOptions = SessionOptions & PushOptions & {
  /** Inbox messages per page, from 1 to 200. Defaults to 20. */
  pageSize?: number;
  backoff?: Partial<Backoff>;
  /** Keeps the inbox's stream open in a hidden tab, which otherwise polls. Needs HTTP/2 for more than five tabs. */
  streamWhileHidden?: boolean;
  /** Called for every failed request. Defaults to a warning on the console. */
  onError?: ErrorListener;
};

/** One recipient's data. */
export interface BelfryClient {
  readonly inbox: InboxStore;
  readonly preferences: PreferencesStore;
  readonly topics: TopicsStore;
  readonly slack: SlackStore;
  readonly push: PushStore;
}

export const logError: ErrorListener = (error) => console.warn("Belfry:", error);

/** Creates a client. This makes no request and starts no timer, so it is safe on a server. */
export function createClient(options: ClientOptions): BelfryClient {
  const { pageSize = 20, backoff: { baseMs = 1_000, maxMs = 30_000 } = {}, onError = logError } = options;
  const { streamWhileHidden = false } = options;
  const session = new Session(options);
  return {
    inbox: new InboxStore(session, onError, pageSize, { baseMs, maxMs }, streamWhileHidden),
    preferences: new PreferencesStore(session, onError),
    topics: new TopicsStore(session, onError),
    slack: new SlackStore(session, onError),
    push: new PushStore(session, onError, options),
  };
}
