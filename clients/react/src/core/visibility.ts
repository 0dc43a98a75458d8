// A browser has six HTTP/1.1 connections to a host for all its tabs, so a hidden tab must not hold a stream open.
// The dashboard bundles this file too, so it imports nothing.

/** A time during which the page stays hidden, or stays visible. */
export interface VisibilityPeriod {
  /** Always false without a document, as in Node.js, a worker or React Native. */
  isHidden: boolean;
  /** Aborts when the period ends. */
  signal: AbortSignal;
}

/** Yields the current period, and the next one whenever the page is hidden or shown, until `signal` aborts. */
export async function* visibilityPeriods(signal: AbortSignal): AsyncGenerator<VisibilityPeriod> {
  const page = globalThis.document as Partial<Document> | undefined;
  while (!signal.aborted) {
    const period = new AbortController();
    const end = () => period.abort();
    const ended = new Promise((resolve) => period.signal.addEventListener("abort", resolve));
    page?.addEventListener?.("visibilitychange", end);
    signal.addEventListener("abort", end);
    try {
      yield { isHidden: page?.visibilityState === "hidden", signal: period.signal };
      await ended;
    } finally {
      page?.removeEventListener?.("visibilitychange", end);
      signal.removeEventListener("abort", end);
      end();
    }
  }
}
