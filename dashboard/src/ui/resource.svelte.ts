// Data that a screen loads, and loads again after every action.
import { toApiError, type ApiError } from "../api/errors";

let generation = $state(0);

/** Reloads every resource on the screen. The confirmation dialog calls this after each action. */
export function refreshAll(): void {
  generation++;
}

/** Create it while a component initialises. It reloads when state changes that `load` reads before its first await. */
export class Resource<T> {
  /** The last result, which is kept during a reload and after a failure. */
  value = $state.raw<T>();
  error = $state.raw<ApiError>();
  hasLoaded = $state(false);
  #reloads = $state(0);

  /** `pollSeconds` is the pause between loads. Polling stops while the browser tab is hidden. */
  constructor(load: () => Promise<T>, pollSeconds: () => number | undefined = () => undefined) {
    $effect(() => {
      void [generation, this.#reloads];
      const seconds = pollSeconds();
      const superseded = new AbortController();
      const { signal } = superseded;
      let timer: ReturnType<typeof setTimeout> | undefined;
      const poll = () =>
        document.hidden ? document.addEventListener("visibilitychange", this.reload, { signal }) : this.reload();
      const finish = (update: () => void) => {
        if (signal.aborted) return;
        update();
        if (seconds) timer = setTimeout(poll, seconds * 1000);
      };
      load().then(
        (value) => finish(() => ([this.value, this.error, this.hasLoaded] = [value, undefined, true])),
        (error) => finish(() => (this.error = toApiError(error))),
      );
      return () => {
        superseded.abort();
        clearTimeout(timer);
      };
    });
  }

  reload = (): void => {
    this.#reloads++;
  };
}
