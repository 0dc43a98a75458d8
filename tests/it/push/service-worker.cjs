// The React package's service worker and push store, on a shop's origin. Chromium has no push service here, so the
// subscription is a stand-in and each push is handed over through the DevTools protocol.
const assert = require("node:assert/strict");
const { createECDH, randomBytes, randomUUID } = require("node:crypto");
const { once } = require("node:events");
const { readFileSync } = require("node:fs");
const { createServer } = require("node:http");
const { stripTypeScriptTypes } = require("node:module");
const { setTimeout: delay } = require("node:timers/promises");
const { chromium } = require("playwright-core");

const [belfry, key] = process.argv.slice(-2);

async function call(path, body) {
  const headers = { authorization: `Bearer ${key}`, "content-type": "application/json", "idempotency-key": randomUUID() };
  const response = await fetch(belfry + path, { method: body ? "POST" : "GET", headers, body: JSON.stringify(body) });
  return response.json();
}

async function waitUntil(what, check) {
  for (const deadline = Date.now() + 60_000; Date.now() < deadline; await delay(50)) {
    const value = await check();
    if (value) return value;
  }
  assert.fail(`timed out until ${what}`);
}

let user = "ann";
const shop = createServer(async (request, response) => {
  const { pathname } = new URL(request.url, "http://shop");
  if (pathname === "/token") {
    return response.end(JSON.stringify(await call(`/v1/recipients/${user}/token`, { can: ["devices"], app: "web" })));
  }
  const name = pathname === "/belfry-sw.js" ? "service-worker" : /^\/(core\/[\w-]+)\.js$/.exec(pathname)?.[1];
  if (!name) return response.writeHead(200, { "content-type": "text/html" }).end("<!doctype html><title>Shop</title>");
  const code = stripTypeScriptTypes(readFileSync(`clients/react/src/${name}.ts`, "utf8"));
  return response.writeHead(200, { "content-type": "text/javascript" }).end(code);
});

// Runs in the page.
async function createStore([url, keys]) {
  const { PushManager, localStorage, crypto } = globalThis;
  const subscription = {
    toJSON: () => ({ endpoint: localStorage.endpoint, keys }),
    unsubscribe: async () => localStorage.removeItem("endpoint"),
  };
  PushManager.prototype.getSubscription = async () => (localStorage.endpoint ? subscription : null);
  PushManager.prototype.subscribe = async () => {
    localStorage.endpoint ??= `https://push.example/${crypto.randomUUID()}`;
    return subscription;
  };
  // The headless shell reports "denied" here, whatever is granted.
  Object.defineProperty(globalThis.Notification, "permission", { value: "granted" });
  globalThis.Notification.requestPermission = async () => "granted";
  const { Session } = await import("/core/session.js");
  const { PushStore } = await import("/core/push.js");
  globalThis.push = new PushStore(new Session({ url, tokenUrl: "/token" }), console.error, { url, vapidKey: "key" });
}

// Runs in the worker. The headless shell cannot display notifications or badges.
function recordNotifications() {
  globalThis.shown = [];
  globalThis.opened = [];
  globalThis.navigator.setAppBadge = async (count) => (globalThis.badge = count);
  globalThis.onScreen = new Map();
  globalThis.registration.showNotification = async (title, options) => {
    if (options.dir === "sideways" || (options.silent && options.vibrate)) throw new TypeError("invalid options");
    globalThis.shown.push({ title, ...options });
    globalThis.onScreen.set(options.tag, options);
  };
  globalThis.registration.getNotifications = async ({ tag }) => [globalThis.onScreen.get(tag)].filter(Boolean);
  globalThis.registration.pushManager.subscribe = async (options) => (globalThis.resubscribedWith = options);
  globalThis.clients.openWindow = async (url) => globalThis.opened.push(url);
}

// Runs in the worker.
function tapAction(action) {
  const notification = { data: globalThis.shown[0].data, close() {} };
  globalThis.dispatchEvent(Object.assign(new Event("notificationclick"), { notification, action, waitUntil() {} }));
  return globalThis.opened;
}

// Runs in the worker. Returns what was shown, once the worker has finished with the pushes.
async function receive(pushes) {
  const before = globalThis.shown.length;
  const work = [];
  for (const push of pushes) {
    const data = { text: () => JSON.stringify(push) };
    globalThis.dispatchEvent(Object.assign(new Event("push"), { data, waitUntil: (promise) => work.push(promise) }));
  }
  await Promise.all(work);
  return globalThis.shown.slice(before);
}

// Runs in the worker.
function announceLostSubscription() {
  const oldSubscription = { options: { applicationServerKey: "key" } };
  globalThis.dispatchEvent(Object.assign(new Event("pushsubscriptionchange"), { oldSubscription, waitUntil() {} }));
  return globalThis.resubscribedWith;
}

async function checkAlerts(worker) {
  const show = (...pushes) => worker.evaluate(receive, pushes);
  const alerts = async (...pushes) => (await show(...pushes)).map(({ title, renotify, silent }) => [title, renotify && !silent]);
  const version = (id, fields) => ({ title: id, tag: "order-42", vibrate: [100], ...fields, belfry: { id, seen: "token" } });

  const options = { renotify: true, requireInteraction: true, dir: "rtl", lang: "ar", timestamp: 1, vibrate: [50] };
  const [shown] = await show(version("options", options));
  assert.deepEqual(shown, { ...shown, ...options });
  assert.deepEqual(await alerts(version("v1"), version("v1")), [["v1", true], ["v1", false]]);
  assert.deepEqual(await alerts(version("v2"), version("v1")), [["v2", true], ["v2", false]]);
  await worker.evaluate(() => globalThis.onScreen.clear());
  assert.deepEqual(await alerts(version("v2", { renotify: true })), [["v2", false]], "a resend after a dismissal");
  assert.deepEqual(await alerts(version("v3", { renotify: false }), version("v4", { silent: true })), [["v3", false], ["v4", false]]);
  assert.deepEqual(await alerts(version("v5", { dir: "sideways" })), [["v5", true]]);
  assert.deepEqual(await alerts(version("v6", { title: undefined, title_key: "SHIPPED" })), [["127.0.0.1", true]]);
  assert.deepEqual(await show(version("badge", { title: undefined, badge: 3 })), []);
  assert.equal(await worker.evaluate(() => globalThis.badge), 3);
}

async function run(browser, origin) {
  const context = await browser.newContext({ permissions: ["notifications"] });
  const page = await context.newPage();
  page.on("console", (message) => console.error(message.text()));
  const devTools = await context.newCDPSession(page);
  let registrationId;
  devTools.on("ServiceWorker.workerRegistrationUpdated", (event) => {
    registrationId ??= event.registrations[0]?.registrationId;
  });
  await devTools.send("ServiceWorker.enable");
  const keys = { p256dh: createECDH("prime256v1").generateKeys("base64url"), auth: randomBytes(16).toString("base64url") };
  const open = async () => {
    await page.goto(origin);
    await page.evaluate(createStore, [belfry, keys]);
  };
  const appsOf = async (name) => (await call(`/v1/recipients/${name}`)).devices?.map((device) => device.app) ?? [];

  await open();
  assert.equal(await page.evaluate(() => globalThis.push.enable()), true);
  assert.deepEqual(await appsOf("ann"), ["web"]);
  const worker = await waitUntil("the worker runs", () => registrationId && context.serviceWorkers()[0]);
  await worker.evaluate(recordNotifications);

  const send = async (push) => {
    const { id } = await call("/v1/notifications", { class: "transactional", to: { recipient: "ann" }, content: { push } });
    const read = async () => (await call(`/v1/notifications/${id}`)).deliveries[0];
    const delivery = await read();
    const sent = await waitUntil("the push is sent", async () =>
      (await call("/v1/outbox")).messages.find((message) => message.delivery === delivery.id),
    );
    const isSeen = async () => JSON.stringify((await read()).timeline).includes('"seen"');
    return { payload: { ...push, belfry: { id: delivery.id, seen: sent.seen_token } }, read, isSeen };
  };

  // The site is open in the background, and then not at all.
  const unattended = await send({ title: "Shipped", link: "/orders", actions: [{ id: "map", title: "Map", link: "/map" }] });
  await worker.evaluate(() => (globalThis.clients.matchAll = async () => [{ focused: false }]));
  const [shown] = await worker.evaluate(receive, [unattended.payload]);
  assert.deepEqual([shown.title, shown.tag], ["Shipped", unattended.payload.belfry.id]);
  await worker.evaluate(() => delete globalThis.clients.matchAll);
  await page.goto("about:blank");
  await worker.evaluate(receive, [unattended.payload]);
  assert.equal(await unattended.isSeen(), false);
  assert.deepEqual(await worker.evaluate(tapAction, "map"), [`${origin}/map`]);
  await waitUntil("the action counts as a click", async () => (await unattended.read()).clicked_at);
  assert.equal(await unattended.isSeen(), true);
  await checkAlerts(worker);

  await open();
  const attended = await send({ title: "Delivered" });
  await devTools.send("ServiceWorker.deliverPushMessage", { origin, registrationId, data: JSON.stringify(attended.payload) });
  await waitUntil("a push is seen while the site has the focus", attended.isSeen);
  assert.equal((await attended.read()).clicked_at, undefined);

  const deviceIds = async () => (await call("/v1/recipients/ann")).devices.map((device) => device.id);
  const loseSubscription = () => page.evaluate(() => globalThis.localStorage.removeItem("endpoint"));
  const expectRenewal = async (trigger) => {
    const [old] = await deviceIds();
    await loseSubscription();
    await trigger();
    await waitUntil("the old device is removed", async () => !(await deviceIds()).includes(old));
    assert.deepEqual(await appsOf("ann"), ["web"]);
    await page.waitForFunction(() => globalThis.push.getSnapshot().isSubscribed);
  };
  await expectRenewal(async () => {
    await open();
    await page.evaluate(() => void globalThis.push.keepSubscribed());
  });
  await expectRenewal(async () => assert.deepEqual(await worker.evaluate(announceLostSubscription), { applicationServerKey: "key" }));

  user = "bob";
  await open();
  assert.equal(await page.evaluate(() => globalThis.push.refresh()), true);
  assert.deepEqual([await appsOf("ann"), await appsOf("bob")], [[], ["web"]]);

  // An unsubscribe lasts, also if the subscription was already lost or is being renewed.
  const expectUnsubscribed = async () => {
    await open();
    assert.equal(await page.evaluate(() => globalThis.push.refresh()), true);
    assert.deepEqual(await page.evaluate(() => [globalThis.push.getSnapshot().isSubscribed, globalThis.localStorage.length]), [false, 0]);
  };
  assert.equal(await page.evaluate(() => globalThis.push.disable()), true);
  await expectUnsubscribed();
  assert.deepEqual(await appsOf("bob"), []);

  assert.equal(await page.evaluate(() => globalThis.push.enable()), true);
  await loseSubscription();
  assert.equal(await page.evaluate(() => globalThis.push.disable()), true);
  await expectUnsubscribed();
  assert.deepEqual(await appsOf("bob"), []);

  assert.equal(await page.evaluate(() => globalThis.push.enable()), true);
  await loseSubscription();
  await page.evaluate(async () => {
    const { prototype } = globalThis.PushManager;
    const { subscribe } = prototype;
    let disabled;
    prototype.subscribe = () => {
      disabled = globalThis.push.disable();
      return subscribe();
    };
    await globalThis.push.refresh();
    await disabled;
  });
  await expectUnsubscribed();
}

async function main() {
  await once(shop.listen(0, "127.0.0.1"), "listening");
  const browser = await chromium.launch({
    executablePath: "/usr/bin/chromium-headless-shell",
    args: ["--no-sandbox", "--no-proxy-server"],
  });
  try {
    await run(browser, `http://127.0.0.1:${shop.address().port}`);
  } finally {
    await browser.close();
    shop.close();
  }
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
