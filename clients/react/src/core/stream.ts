import { createParser } from "eventsource-parser";

import { fetchList } from "./inbox-api.js";
import type { Session } from "./session.js";
import { visibilityPeriods } from "./visibility.js";

/** Belfry sends a comment every 25 seconds. A connection that a sleeping laptop has lost sends nothing. */
const SILENCE_TIMEOUT_MS = 45_000;
const HIDDEN_POLL_INTERVAL_MS = 30_000;

export interface Backoff {
  /** The delay before the first reconnection. It doubles with each failure. Defaults to 1,000. */
  baseMs: number;
  /** Defaults to 30,000. */
  maxMs: number;
}

export interface StreamOptions {
  backoff: Backoff;
  streamWhileHidden: boolean;
}

/** The state of an inbox after a change. */
export interface InboxVersion {
  eventId: string;
  unreadCount: number;
}

/**
 * Yields the inbox's version on connecting and after changes, until the stream ends or `signal` aborts. A hidden page
 * polls instead of streaming. Switching between the two is not an end, so that `onMessage` misses nothing.
 */
export async function* inboxVersions(
  session: Session,
  { streamWhileHidden }: StreamOptions,
  signal: AbortSignal,
): AsyncGenerator<InboxVersion> {
  if (streamWhileHidden) return yield* streamVersions(session, signal);
  for await (const period of visibilityPeriods(signal)) {
    try {
      yield* (period.isHidden ? pollVersions : streamVersions)(session, period.signal);
    } catch (cause) {
      if (!period.signal.aborted) throw cause;
    }
    if (!period.signal.aborted) return;
  }
}

async function* pollVersions(session: Session, signal: AbortSignal): AsyncGenerator<InboxVersion> {
  while (!signal.aborted) {
    const page = await fetchList(session, { filter: "all", limit: 1 });
    if (signal.aborted) return;
    yield { eventId: page.last_event_id, unreadCount: page.unread };
    await waitToReconnect(HIDDEN_POLL_INTERVAL_MS, signal);
  }
}

async function* streamVersions(session: Session, signal: AbortSignal): AsyncGenerator<InboxVersion> {
  const connection = new AbortController();
  const abort = () => connection.abort();
  let watchdog = setTimeout(abort, SILENCE_TIMEOUT_MS);
  signal.addEventListener("abort", abort);
  try {
    signal.throwIfAborted();
    const response = await session.request("inbox/{id}/stream", { signal: connection.signal });
    if (!response.body) throw new Error("The stream has no body.");
    const [reader, decoder] = [response.body.getReader(), new TextDecoder()];
    const versions: InboxVersion[] = [];
    const parser = createParser({
      onEvent({ event, id = "", data }) {
        if (event === "unread")
          versions.push({ eventId: id, unreadCount: (JSON.parse(data) as { unread: number }).unread });
      },
    });
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      clearTimeout(watchdog);
      watchdog = setTimeout(abort, SILENCE_TIMEOUT_MS);
      parser.feed(decoder.decode(chunk.value, { stream: true }));
      const latest = versions.splice(0).pop();
      if (latest) yield latest;
    }
  } finally {
    clearTimeout(watchdog);
    signal.removeEventListener("abort", abort);
    abort();
  }
}

/** Returns the delay before the next attempt. It is random, because a node that stops drops all its streams at once. */
export function reconnectDelay({ baseMs, maxMs }: Backoff, failures: number, retryAfterMs = 0): number {
  return retryAfterMs + Math.min(maxMs, baseMs * 2 ** failures) * (0.5 + Math.random() / 2);
}

/** Waits for `delayMs`, but not after `signal` aborts or the browser comes back online. */
export function waitToReconnect(delayMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const finish = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", finish);
      globalThis.removeEventListener?.("online", finish);
      resolve();
    };
    const timer = setTimeout(finish, delayMs);
    signal.addEventListener("abort", finish);
    globalThis.addEventListener?.("online", finish);
    if (signal.aborted) finish();
  });
}
