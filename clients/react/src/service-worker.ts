// A service worker that shows Belfry's web pushes, and reports when one is seen or tapped. It is a classic script
// without imports, so that a site can serve it as it is or load it with `importScripts`. The worker's URL must name
// Belfry's in the query parameter `belfry`.
{
  interface Action {
    id: string;
    title: string;
    link?: string;
    icon?: string;
  }

  /** The push as it was written, with its `web_push` section merged over it. */
  interface Push {
    title?: string;
    subtitle?: string;
    body?: string;
    title_key?: string;
    body_key?: string;
    link?: string;
    image?: string;
    icon?: string;
    tag?: string;
    /** A number for the app's icon, or the URL of a picture for the status bar. */
    badge?: number | string;
    actions?: Action[];
    dir?: NotificationDirection;
    lang?: string;
    renotify?: boolean;
    requireInteraction?: boolean;
    silent?: boolean;
    timestamp?: number;
    vibrate?: number | number[];
    /** `id` is the delivery's, so a resend has the same one and a new version has another. */
    belfry: { id: string; seen: string };
  }

  // TypeScript cannot load its types for workers beside those for pages.
  interface WorkerEvent {
    waitUntil(work: Promise<unknown>): void;
  }

  interface SubscriptionChange {
    oldSubscription?: PushSubscription | null;
    newSubscription?: PushSubscription | null;
  }

  interface WorkerScope {
    registration: ServiceWorkerRegistration;
    clients: {
      openWindow(url: string): Promise<unknown>;
      matchAll(options: { type: "window"; includeUncontrolled: true }): Promise<{ focused: boolean }[]>;
    };
    addEventListener(type: "push", listener: (event: WorkerEvent & { data: { text(): string } | null }) => void): void;
    addEventListener(type: "pushsubscriptionchange", listener: (event: WorkerEvent & SubscriptionChange) => void): void;
    addEventListener(
      type: "notificationclick",
      listener: (event: WorkerEvent & { notification: Notification; action: string }) => void,
    ): void;
  }

  /** A push can arrive before Belfry has recorded its call, so a report is repeated. */
  const REPORT_DELAYS_MS = [0, 500, 2_000, 8_000];
  /** The cache whose keys are the latest deliveries that were shown. */
  const SHOWN_CACHE = "belfry-push-shown";
  const MAX_REMEMBERED_DELIVERIES = 200;
  /** `PushStore` listens on this channel. */
  const SUBSCRIPTION_CHANNEL = "belfry-push";

  const worker = self as unknown as WorkerScope;
  const belfryUrl = new URL(location.href).searchParams.get("belfry")?.replace(/\/$/, "");

  const report = async ({ belfry }: Push, clicked: boolean): Promise<void> => {
    if (!belfryUrl) return;
    for (const delay of REPORT_DELAYS_MS) {
      await new Promise((resolve) => setTimeout(resolve, delay));
      const response = await fetch(`${belfryUrl}/v1/deliveries/${encodeURIComponent(belfry.id)}/seen`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ token: belfry.seen, clicked: clicked || undefined }),
      }).catch(() => undefined);
      if (response && response.status < 500 && ![409, 429].includes(response.status)) return;
    }
  };

  /** A view cancels the fallback to another channel, so a notification on an unattended screen must not count. */
  const reportIfAttended = async (push: Push): Promise<void> => {
    const pages = await worker.clients.matchAll({ type: "window", includeUncontrolled: true });
    if (pages.some((page) => page.focused)) await report(push, false);
  };

  /** A site's own worker may also get pushes, and show notifications, that are not Belfry's. */
  const isPush = (value: unknown): value is Push => Boolean((value as Partial<Push> | null | undefined)?.belfry);

  const parse = (text: string | undefined): unknown => {
    try {
      return JSON.parse(text ?? "");
    } catch {
      return undefined;
    }
  };

  const textOf = (push: Push): string | undefined => push.title || push.body || push.subtitle;
  const tagOf = (push: Push): string => push.tag || push.belfry.id;
  const cacheKeyOf = (push: Push): string => `/belfry-push/shown/${encodeURIComponent(push.belfry.id)}`;

  const wasShown = async (push: Push): Promise<boolean> => Boolean(await (await caches.open(SHOWN_CACHE)).match(cacheKeyOf(push)));

  const rememberShown = async (push: Push): Promise<void> => {
    const cache = await caches.open(SHOWN_CACHE);
    await cache.put(cacheKeyOf(push), new Response());
    const oldest = (await cache.keys()).slice(0, -MAX_REMEMBERED_DELIVERIES);
    await Promise.all(oldest.map((key) => cache.delete(key)));
  };

  const findDisplayed = async (tag: string): Promise<Push | undefined> => {
    const notifications = await worker.registration.getNotifications({ tag });
    return notifications.map((notification): unknown => notification.data).find(isPush);
  };

  const display = async (push: Push, { isResend }: { isResend: boolean }): Promise<void> => {
    const { image, icon, badge, dir, lang, requireInteraction, timestamp } = push;
    // Only a native app can translate `title_key` and `body_key`.
    const title = textOf(push) || location.hostname;
    const silent = isResend || push.silent;
    const essentials = {
      body: push.title ? push.body : undefined,
      tag: tagOf(push),
      renotify: !isResend && (push.renotify ?? true),
      silent,
      data: push,
    };
    try {
      const options = {
        ...{ ...essentials, image, icon, dir, lang, requireInteraction, timestamp },
        badge: typeof badge === "string" ? badge : undefined,
        // Browsers refuse a silent notification that vibrates.
        vibrate: silent ? undefined : push.vibrate,
        actions: push.actions?.map((action) => ({ action: action.id, title: action.title, icon: action.icon })),
      };
      await worker.registration.showNotification(title, options);
    } catch (error) {
      console.warn("Belfry: showing the push without its `web_push` options, because of", error);
      await worker.registration.showNotification(title, essentials);
    }
  };

  /** Returns the push that is now on the screen. A resend is shown too: Safari unsubscribes a site that shows nothing. */
  const show = async (push: Push): Promise<Push> => {
    const displayed = await findDisplayed(tagOf(push)).catch(() => undefined);
    const isResend = displayed?.belfry.id === push.belfry.id || (await wasShown(push).catch(() => false));
    // A late resend must not replace the notification that replaced its first copy.
    const latest = isResend ? (displayed ?? push) : push;
    await display(latest, { isResend });
    await rememberShown(push).catch(() => undefined);
    return latest;
  };

  /** Pushes are shown one at a time, because two copies can arrive together when the browser comes online. */
  let showing: Promise<unknown> = Promise.resolve();

  const receive = async (push: Push): Promise<void> => {
    const { badge } = push;
    if (typeof badge === "number" && "setAppBadge" in navigator) navigator.setAppBadge(badge).catch(() => undefined);
    if (!textOf(push) && !push.title_key && !push.body_key) return;
    const result = showing.then(() => show(push));
    showing = result.catch(() => undefined);
    const shown = await result;
    if (textOf(shown)) await reportIfAttended(shown);
  };

  const open = async (link: string): Promise<void> => {
    const url = new URL(link, location.origin);
    if (["http:", "https:"].includes(url.protocol)) await worker.clients.openWindow(url.href);
  };

  /** The worker has no recipient token, so a page registers the new subscription: an open one, or else the next. */
  const renewSubscription = async ({ oldSubscription, newSubscription }: SubscriptionChange): Promise<void> => {
    try {
      if (oldSubscription && !newSubscription) await worker.registration.pushManager.subscribe(oldSubscription.options);
    } finally {
      const channel = new BroadcastChannel(SUBSCRIPTION_CHANNEL);
      channel.postMessage("subscription-changed");
      channel.close();
    }
  };

  worker.addEventListener("push", (event) => {
    const push = parse(event.data?.text());
    if (isPush(push)) event.waitUntil(receive(push));
  });

  worker.addEventListener("pushsubscriptionchange", (event) => event.waitUntil(renewSubscription(event)));

  worker.addEventListener("notificationclick", (event) => {
    const push: unknown = event.notification.data;
    if (!isPush(push)) return;
    event.notification.close();
    const link = push.actions?.find((action) => action.id === event.action)?.link ?? push.link ?? "/";
    event.waitUntil(Promise.allSettled([open(link), report(push, true)]));
  });
}
