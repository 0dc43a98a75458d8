// The live snapshot of the installation.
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
    let stream: EventSource | undefined;
    let updatedAt = Date.now();
    let isStopped = false;
    const reconnect = () => {
      stream?.close();
      // A browser has six connections for all its tabs, so a hidden tab releases its own.
      if (isStopped || (document.hidden && stream)) return;
      stream = new EventSource("/admin/api/live");
      stream.onmessage = ({ data }) =>
        ([this.#snapshot, this.isStale, updatedAt] = [JSON.parse(data), false, Date.now()]);
    };
    reconnect();
    document.addEventListener("visibilitychange", reconnect);
    // An EventSource gives up after an error response. Loading the session first detects that it has expired.
    const watchdog = setInterval(() => {
      this.isStale = Date.now() - updatedAt > STALE_AFTER_MS;
      if (this.isStale && !document.hidden) loadSession().then(reconnect, () => {});
    }, CHECK_INTERVAL_MS);
    return () => {
      isStopped = true;
      stream?.close();
      clearInterval(watchdog);
      document.removeEventListener("visibilitychange", reconnect);
    };
  }
}

export const live = new Live();
