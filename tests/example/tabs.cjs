// Opens more tabs than a browser has HTTP/1.1 connections to Belfry, with inbox.js, React and the dashboard.
// scripts/check/example runs this where the packed React package is installed.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const { createServer } = require("node:http");
const { chromium } = require("playwright-core");
const { eventually, startBelfry, TIMEOUT_MS } = require("./app.cjs");

const esbuild = require(require.resolve("esbuild", { paths: [process.cwd()] }));

const TAB_COUNT = 8;
const REQUEST_TIMEOUT_MS = 30_000;
const REACT_APP = `
  import { BelfryProvider, Inbox, useInbox, useOnMessage } from "belfry-react";
  import { createRoot } from "react-dom/client";

  window.announced = [];
  function Observer() {
    const { unreadCount, connection } = useInbox();
    document.title = unreadCount + " " + connection;
    useOnMessage(({ content }) => window.announced.push(content.title));
  }
  const props = JSON.parse(new URLSearchParams(location.search).get("props"));
  createRoot(document.querySelector("main")).render(<BelfryProvider {...props}><Inbox /><Observer /></BelfryProvider>);`;

/** Runs in each page. Headless Chromium never hides a tab, so the test does. It also decides when a poll is due. */
function controlPage() {
  let isHidden = location.search.includes("background");
  Object.defineProperty(document, "hidden", { get: () => isHidden });
  Object.defineProperty(document, "visibilityState", { get: () => (isHidden ? "hidden" : "visible") });
  window.setHidden = (value) => {
    isHidden = value;
    document.dispatchEvent(new Event("visibilitychange"));
  };
  const { setTimeout } = window;
  window.setTimeout = (callback, delayMs, ...rest) =>
    isHidden && delayMs === 30_000 ? void (window.poll = callback) : setTimeout(callback, delayMs, ...rest);
}

async function start() {
  const stdin = { contents: REACT_APP, loader: "jsx", resolveDir: process.cwd() };
  const [script] = esbuild.buildSync({ stdin, bundle: true, minify: true, jsx: "automatic", write: false }).outputFiles;
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const app = await startBelfry(`http://127.0.0.1:${server.address().port}`, {
    BELFRY__PROVIDERS__BELL__KIND: "inbox",
    BELFRY__CHANNELS__INBOX__PROVIDERS: '["bell"]',
  });
  server.on("request", async (request, response) => {
    const [, route, id] = new URL(request.url, app.url).pathname.split("/");
    const routes = {
      "app.js": () => script.text,
      token: async () => JSON.stringify(await app.belfry("POST", `recipients/${id}/token`, { can: ["inbox"] })),
      react: () => '<!doctype html><main></main><script src="/app.js"></script>',
      element: () => `<!doctype html><belfry-inbox token-url="/token/${id}"></belfry-inbox>
        <script src="${app.belfryUrl}/inbox.js"></script>`,
    };
    response.end(await routes[route]?.());
  });
  return app;
}

function bellUrl(app, kind, id, props = {}) {
  const query = new URLSearchParams({ props: JSON.stringify({ url: app.belfryUrl, tokenUrl: `/token/${id}`, ...props }) });
  return `${app.url}/${kind}/${id}?${query}`;
}

/** Returns the notification's id, once the message is in the inbox. */
async function send(app, recipient, title) {
  const content = { push: { title } };
  const item = { key: crypto.randomUUID(), class: "transactional", to: { recipient }, channels: ["inbox"], content };
  const { data } = await app.belfry("POST", "notifications/batch", { items: [item] });
  await eventually(() => app.belfry("GET", `inbox/${recipient}`), (page) => page.data[0]?.content.title === title);
  return data[0].notification.id;
}

const bell = (page, unread) => page.getByRole("button", { name: `Notifications, ${unread} unread` });
const setHidden = (page, isHidden) => page.evaluate((value) => window.setHidden(value), isHidden);
const hasTitle = (page, title) => page.waitForFunction((expected) => document.title === expected, title);
const announced = (page) => page.evaluate(() => window.announced);

async function poll(page) {
  await page.waitForFunction(() => window.poll);
  await page.evaluate(() => (window.poll(), delete window.poll));
}

async function assertConnectionIsFree(app, page) {
  // Like the clients, this sends credentials only to its own origin. Chromium pools the two kinds separately.
  const request = ([url, timeoutMs]) =>
    fetch(url, { cache: "no-store", signal: AbortSignal.timeout(timeoutMs) }).then(
      () => "answered",
      ({ name }) => name,
    );
  const outcome = await page.evaluate(request, [`${app.belfryUrl}/inbox.js`, REQUEST_TIMEOUT_MS]);
  assert.equal(outcome, "answered", `a request with ${page.context().pages().length} tabs open`);
}

/** Opens tabs, and hides each when the next one opens. */
async function openStreamingTabs(app, context, url) {
  const tabs = [];
  while (tabs.length < TAB_COUNT) {
    if (tabs.length > 0) await setHidden(tabs.at(-1), true);
    const page = await context.newPage();
    await Promise.all([page.waitForResponse(/\/(stream|api\/live)$/), page.goto(url)]);
    await assertConnectionIsFree(app, page);
    tabs.push(page);
  }
  return tabs;
}

async function hiddenTabsReleaseTheirConnectionsAndCatchUp(app, context, kind) {
  const withdrawn = await send(app, kind, "Withdrawn");
  const tabs = await openStreamingTabs(app, context, bellUrl(app, kind, kind));
  const [first, last] = [tabs[0], tabs.at(-1)];
  await bell(first, 1).waitFor();
  await app.belfry("POST", "withdrawals", { notification: withdrawn });
  for (const title of ["Shipped", "Delivered", "Paid"]) await send(app, kind, title);
  await bell(last, 3).click();
  await last.getByText("Shipped").click();
  await eventually(() => app.belfry("GET", `inbox/${kind}`), ({ unread }) => unread === 2);

  await setHidden(last, true);
  await setHidden(first, false);
  await bell(first, 2).click();
  const titles = await first.getByText(/^(Withdrawn|Shipped|Delivered|Paid)$/).allTextContents();
  assert.deepEqual(titles, ["Paid", "Delivered", "Shipped"]);
  await send(app, kind, "Returned");
  await bell(first, 3).waitFor();

  const background = await context.newPage();
  await background.goto(`${bellUrl(app, kind, kind)}&background`);
  await setHidden(background, false);
  await bell(background, 3).waitFor();
}

async function aHiddenReactTabStillAnnouncesEachMessageOnce(app, context) {
  const [ann, bob] = [await context.newPage(), await context.newPage()];
  await ann.goto(`${bellUrl(app, "react", "ann", { pageSize: 2 })}&background`);
  await bob.goto(`${bellUrl(app, "react", "bob")}&background`);
  for (const page of [ann, bob]) await page.waitForFunction(() => window.poll);
  for (const title of "abc") await send(app, "ann", title);
  await send(app, "bob", "z");
  for (const page of [ann, bob]) await poll(page);
  await hasTitle(ann, "3 live");
  await hasTitle(bob, "1 live");
  // This one arrives after the last poll and before the stream opens.
  await send(app, "ann", "d");
  await setHidden(ann, false);
  await hasTitle(ann, "4 live");
  await setHidden(ann, true);
  await send(app, "ann", "e");
  await poll(ann);
  await hasTitle(ann, "5 live");
  assert.deepEqual([await announced(ann), await announced(bob)], [[..."abcde"], ["z"]]);
}

async function streamWhileHiddenNeedsNoPoll(app, context) {
  const page = await context.newPage();
  await page.goto(`${bellUrl(app, "react", "cat", { streamWhileHidden: true })}&background`);
  await hasTitle(page, "0 live");
  await send(app, "cat", "a");
  await hasTitle(page, "1 live");
}

async function dashboardTabsReleaseTheirConnections(app, context) {
  const url = `${app.belfryUrl}/admin`;
  const data = { name: "ada", password: crypto.randomUUID(), first: "key" };
  const login = await context.request.post(`${url}/login`, { data, headers: { authorization: `Bearer ${app.key}` } });
  assert(login.ok(), await login.text());
  const tabs = await openStreamingTabs(app, context, url);
  for (let count = 0; count < 6; count++) {
    const page = await context.newPage();
    await page.goto(`${url}?background`);
    await page.locator("main h1").waitFor({ state: "attached" });
    await assertConnectionIsFree(app, tabs.at(-1));
  }
  await Promise.all([tabs[0].waitForResponse(/\/api\/live$/), setHidden(tabs[0], false)]);
}

async function main() {
  const app = await start();
  const browser = await chromium.launch({
    executablePath: "/usr/bin/chromium-headless-shell",
    args: ["--no-sandbox", "--no-proxy-server"],
  });
  const scenarios = [
    [hiddenTabsReleaseTheirConnectionsAndCatchUp, "element"],
    [hiddenTabsReleaseTheirConnectionsAndCatchUp, "react"],
    [aHiddenReactTabStillAnnouncesEachMessageOnce],
    [streamWhileHiddenNeedsNoPoll],
    [dashboardTabsReleaseTheirConnections],
  ];
  for (const [scenario, kind = ""] of scenarios) {
    const context = await browser.newContext();
    const errors = [];
    context.on("weberror", (event) => errors.push(event.error()));
    context.on("console", (message) => /^belfry/i.test(message.text()) && errors.push(message.text()));
    context.setDefaultTimeout(TIMEOUT_MS);
    await context.addInitScript(controlPage);
    await scenario(app, context, kind);
    assert.deepEqual(errors, []);
    await context.close();
    console.log("ok", scenario.name, kind);
  }
  await browser.close();
}

main().then(
  () => process.exit(),
  (error) => (console.error(error), process.exit(1)),
);
