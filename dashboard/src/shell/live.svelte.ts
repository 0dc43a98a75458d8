// The live snapshot of the installation.
import { type VisibilityPeriod, visibilityPeriods } from "../../../clients/react/src/core/visibility";
import type { Snapshot } from "../api/live";
import { loadSession } from "./account";

const STALE_AFTER_MS = 8000;
const CHECK_INTERVAL_MS = 5000;

class Live {
  #snapshot = $state.raw<Snapshot>();
  /** True while no updates arrive. */
  isStale = $state(false);

  get isReady(): boolean {
    return this.#snapshot !== undefined;
  }

  /** Replaced every two seconds. A screen is only shown once there is one, unless its route says otherwise. */
  get snapshot(): Snapshot {
    if (!this.#snapshot) throw new Error("The live snapshot has not arrived yet.");
    return this.#snapshot;
  }

  /** Starts listening, and returns a function that stops. */
  connect(): () => void {
    const connection = new AbortController();
    void (async () => {
      for await (const period of visibilityPeriods(connection.signal)) this.#listen(period);
    })();
    return () => connection.abort();
  }

  /** Streams until the period ends. A hidden tab only gets its first snapshot, and then releases its connection. */
  #listen({ isHidden, signal }: VisibilityPeriod): void {
    let stream: EventSource | undefined;
    let updatedAt = Date.now();
    const reconnect = () => {
      stream?.close();
      if (signal.aborted || (isHidden && this.isReady)) return;
      stream = new EventSource("/admin/api/live");
      stream.onmessage = ({ data }) => {
        [this.#snapshot, this.isStale, updatedAt] = [JSON.parse(data), false, Date.now()];
        if (isHidden) stream?.close();
      };
    };
    reconnect();
    signal.addEventListener("abort", () => stream?.close());
    if (isHidden || signal.aborted) return;
    // An EventSource gives up after an error response. Loading the session first detects that it has expired.
    const watchdog = setInterval(() => {
      if (Date.now() - updatedAt <= STALE_AFTER_MS) return;
      this.isStale = true;
      loadSession().then(reconnect, () => {});
    }, CHECK_INTERVAL_MS);
    signal.addEventListener("abort", () => clearInterval(watchdog));
  }
}

export const live = new Live();
