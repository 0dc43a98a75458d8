/**
 * Remembers that this browser was subscribed and that nobody has unsubscribed it since. A browser can end a subscription
 * by itself, and its push API then looks the same as after an unsubscribe.
 */
export class PushOptIn {
  readonly #key: string;

  /** `scope` is that of the service worker. */
  constructor(scope: string) {
    this.#key = `belfry-push:${scope}`;
  }

  get isSet(): boolean {
    return this.#read() !== null;
  }

  /** The API path of the device that was last registered with Belfry. */
  get device(): string | undefined {
    return this.#read() || undefined;
  }

  set(device = this.device): void {
    withStorage((storage) => storage.setItem(this.#key, device ?? ""));
  }

  clear(): void {
    withStorage((storage) => storage.removeItem(this.#key));
  }

  /** Runs `change` while no other does in any tab, so that subscribing again cannot undo an unsubscribe. */
  async whileLocked<T>(change: () => Promise<T>): Promise<T> {
    return await (navigator.locks ? navigator.locks.request(this.#key, change) : change());
  }

  #read(): string | null {
    return withStorage((storage) => storage.getItem(this.#key)) ?? null;
  }
}

/** Push still works where storage is blocked or full. Only the renewal of a lost subscription does not. */
function withStorage<T>(access: (storage: Storage) => T): T | undefined {
  try {
    return access(localStorage);
  } catch {
    return undefined;
  }
}
