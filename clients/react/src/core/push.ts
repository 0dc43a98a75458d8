import { BelfryError } from "./errors.js";
import { PushOptIn } from "./push-opt-in.js";
import type { Session } from "./session.js";
import { type ErrorListener, Store } from "./store.js";

/** The service worker announces on this channel that the browser has ended or replaced the subscription. */
const SUBSCRIPTION_CHANNEL = "belfry-push";

export interface PushOptions {
  /** The public key that `belfry vapid generate` printed. Web push needs it. */
  vapidKey?: string;
  /** Where your site serves `belfry-react/service-worker.js`. Defaults to `/belfry-sw.js`. */
  serviceWorkerUrl?: string;
}

export interface PushData {
  /** `default` means that the person has not been asked yet. */
  permission: "default" | "granted" | "denied" | "unsupported";
  isSubscribed: boolean;
}

function currentPermission(): PushData["permission"] {
  const isSupported = "PushManager" in globalThis && "Notification" in globalThis && "serviceWorker" in navigator;
  return isSupported ? Notification.permission : "unsupported";
}

/** Derives the device's id from its subscription, so that everyone who signs in to this browser uses the same one. */
async function devicePath(subscription: PushSubscription): Promise<string> {
  const { endpoint, keys } = subscription.toJSON();
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(`${endpoint} ${keys?.auth}`));
  const hex = Array.from(new Uint8Array(digest, 0, 16), (byte) => byte.toString(16).padStart(2, "0")).join("");
  return `recipients/{id}/devices/web-${hex}`;
}

function waitUntilActive(registration: ServiceWorkerRegistration): Promise<void> {
  const worker = registration.active ? undefined : (registration.installing ?? registration.waiting);
  return new Promise((resolve, reject) => {
    if (!worker) return resolve();
    worker.addEventListener("statechange", () => {
      if (registration.active) resolve();
      if (worker.state === "redundant") reject(new Error("The service worker could not be installed."));
    });
  });
}

function onSubscriptionChange(listener: () => void, signal: AbortSignal): void {
  if (signal.aborted || currentPermission() === "unsupported") return;
  const channel = new BroadcastChannel(SUBSCRIPTION_CHANNEL);
  channel.onmessage = listener;
  signal.addEventListener("abort", () => channel.close());
}

/**
 * This browser's web push subscription. Loading registers an existing one for the signed-in recipient, and renews one
 * that the browser has ended.
 */
export class PushStore extends Store<PushData> {
  readonly #options: PushOptions & { url: string };

  constructor(session: Session, onError: ErrorListener, options: PushOptions & { url: string }) {
    super(session, onError, { permission: "default", isSubscribed: false });
    this.#options = options;
  }

  protected async load() {
    const permission = currentPermission();
    const subscription = permission === "granted" ? await this.#findOrRenewSubscription() : undefined;
    if (subscription) await this.#register(subscription);
    return () => ({ permission, isSubscribed: subscription !== undefined });
  }

  protected override async run(signal: AbortSignal): Promise<void> {
    onSubscriptionChange(() => void this.refresh(), signal);
    await super.run(signal);
  }

  /**
   * Renews a subscription that the browser has ended or replaced, now and until the returned function is called. It
   * makes no request while the subscription is unchanged, so every page can call it. `<BelfryProvider>` does.
   */
  readonly keepSubscribed = (): (() => void) => {
    const stop = new AbortController();
    const check = async () => {
      if (currentPermission() !== "granted") return;
      const subscription = await this.#findSubscription();
      const isCurrent = subscription ? (await devicePath(subscription)) === this.#optIn.device : !this.#optIn.isSet;
      // A store with subscribers loads by itself.
      if (!isCurrent && !stop.signal.aborted && !this.isActive) await this.refresh();
    };
    const startCheck = () => void check().catch((cause: unknown) => this.report(cause));
    onSubscriptionChange(startCheck, stop.signal);
    startCheck();
    return () => stop.abort();
  };

  /** Asks for permission and subscribes. Call it from a click. Resolves to whether the browser is subscribed. */
  readonly enable = async (): Promise<boolean> => {
    const permission = currentPermission() === "unsupported" ? "unsupported" : await Notification.requestPermission();
    this.update({ permission });
    if (permission !== "granted") return false;
    return this.write(
      (data) => ({ ...data, isSubscribed: true }),
      async () => {
        await this.#register(await this.#optIn.whileLocked(() => this.#createSubscription()));
        return undefined;
      },
    );
  };

  /** Ends the subscription. Call it before signing out. */
  readonly disable = (): Promise<boolean> =>
    this.write(
      (data) => ({ ...data, isSubscribed: false }),
      async () => {
        if (currentPermission() === "unsupported") return undefined;
        // The browser comes first, because that stops the pushes even if Belfry cannot be reached.
        const devices = await this.#optIn.whileLocked(() => this.#endSubscription());
        for (const device of devices) await this.session.request(device, { method: "DELETE" });
        return undefined;
      },
    );

  get #optIn(): PushOptIn {
    return new PushOptIn(this.#locateWorker().scope);
  }

  /** The worker gets a scope without pages, so that it does not replace a service worker of the site. */
  #locateWorker(): { script: URL; scope: string } {
    const script = new URL(this.#options.serviceWorkerUrl ?? "/belfry-sw.js", location.href);
    script.searchParams.set("belfry", new URL(this.#options.url, location.href).href);
    return { script, scope: new URL("belfry-push/", script).href };
  }

  async #findSubscription(): Promise<PushSubscription | undefined> {
    const { scope } = this.#locateWorker();
    const registration = await navigator.serviceWorker.getRegistration(scope);
    return (registration?.scope === scope && (await registration.pushManager.getSubscription())) || undefined;
  }

  #findOrRenewSubscription(): Promise<PushSubscription | undefined> {
    return this.#optIn.whileLocked(async () => {
      const subscription = await this.#findSubscription();
      if (subscription) {
        this.#optIn.set();
        return subscription;
      }
      if (!this.#optIn.isSet || !this.#options.vapidKey) return undefined;
      // After a failure the page shows "not subscribed", and the next visit tries again.
      return this.#createSubscription().catch((cause: unknown) => void this.report(cause));
    });
  }

  /** Returns the devices to remove: the current one, and one that it has replaced without Belfry being told. */
  async #endSubscription(): Promise<Set<string>> {
    const registered = this.#optIn.device;
    this.#optIn.clear();
    const subscription = await this.#findSubscription();
    const current = subscription && (await devicePath(subscription));
    await subscription?.unsubscribe();
    return new Set([current, registered].filter((device) => device !== undefined));
  }

  async #createSubscription(): Promise<PushSubscription> {
    const { vapidKey } = this.#options;
    if (!vapidKey) throw new BelfryError("push", "Web push needs `vapidKey`.");
    const { script, scope } = this.#locateWorker();
    try {
      const registration = await navigator.serviceWorker.register(script, { scope });
      await waitUntilActive(registration);
      const subscription = await registration.pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: vapidKey });
      this.#optIn.set();
      return subscription;
    } catch (cause) {
      throw new BelfryError("push", `The browser could not subscribe: ${String(cause)}`, { cause });
    }
  }

  async #register(subscription: PushSubscription): Promise<void> {
    const body = { kind: "web_push", subscription: subscription.toJSON() };
    const device = await devicePath(subscription);
    await this.session.request(device, { method: "PUT", body });
    const previous = this.#optIn.device;
    if (previous && previous !== device) await this.session.request(previous, { method: "DELETE" });
    // The person may have unsubscribed during the requests.
    if (this.#optIn.isSet) this.#optIn.set(device);
  }
}
