// A shop's page on another origin, under a strict policy, in two tabs. BELFRY_SCREENSHOTS names a folder for pictures.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const { createServer } = require("node:http");
const { chromium } = require("playwright-core");
const [belfry, key] = process.argv.slice(1);
const recipient = "auth0|64f/x+y=";

async function post(path, body) {
  const headers = { authorization: `Bearer ${key}`, "content-type": "application/json", "idempotency-key": crypto.randomUUID() };
  const answer = await fetch(belfry + path, { method: "POST", headers, body: JSON.stringify(body) });
  assert(answer.ok, `${path}: ${answer.status}`);
  return answer.text();
}
const tell = (push) => post("/v1/notifications", { class: "receipt", to: { recipient }, channels: ["inbox"], content: { push } });
const bell = (page, unread) => page.getByRole("button", { name: `Notifications, ${unread} unread` });

let lasts = "3s";
const shop = createServer(async (request, answer) => {
  if (request.url === "/token") return answer.end(await post(`/v1/recipients/${encodeURIComponent(recipient)}/token`, { can: ["inbox"], lasts }));
  answer.writeHead(200, { "content-type": "text/html", "content-security-policy": `default-src 'self' ${belfry}` });
  answer.end(`<!doctype html><html lang="en"><title>Shop</title><meta name="color-scheme" content="light dark">
    <main><h1>Shop</h1><font face="sans-serif"><belfry-inbox token-url="/token"></belfry-inbox></font></main>
    <script src="${belfry}/inbox.js"></script>`);
});

// Runs in the page. Streams new messages to a bell that shows 200, and returns how often it reloads them.
function countReloads([hasMore, eventIds]) {
  const message = (id) => ({ id, state: "read", created_at: new Date(), content: { title: id } });
  const event = (name, id, data) => `event: ${name}\nid: ${id}\ndata: ${JSON.stringify(data)}\n\n`;
  let stream = eventIds.map((id) => event("message", id, message(`new ${id}`)) + event("unread", id, { unread: 0 })).join("");
  let loads = 0;
  return new Promise((resolve) => {
    window.fetch = async (url) => {
      if (url === "/token") return Response.json({ recipient: "ann", token: "t" });
      if (url.search) {
        const data = Array.from({ length: 200 }, (_, index) => message(`old ${index}`));
        return Response.json({ data, unread: 0, has_more: hasMore, last_event_id: loads++ ? "9" : "1" });
      }
      // Each of the two connections starts with a load.
      if (!stream) resolve(loads - 2);
      const response = new Response(stream);
      stream = "";
      return response;
    };
    const element = document.querySelector("belfry-inbox");
    element.replaceWith(element.cloneNode());
  });
}

async function visit(browser) {
  const context = await browser.newContext({ viewport: { width: 480, height: 480 } });
  const errors = [];
  context.on("weberror", (it) => errors.push(it.error()));
  const [page, tab] = [await context.newPage(), await context.newPage()];
  const order = await tell({ title: "Order 42 has shipped", body: "It will be with you on Thursday.", link: "https://shop.example/42" });
  for (const one of [tab, page]) await one.goto(`http://127.0.0.1:${shop.address().port}/`);
  await bell(page, 1).click();
  assert.equal(await page.getByRole("link").getAttribute("href"), "https://shop.example/42");

  // Its token has run out, and it goes on with the next.
  lasts = "1h";
  await page.waitForResponse("**/token");
  await tell({ title: "<img src=x onerror=alert(1)>", link: "javascript:alert(1)" });
  await tell({ title: "Bob mentioned you", body: "Could you look at the invoice before Friday? The total seems off." });
  await bell(page, 3).waitFor();
  assert.deepEqual([await page.locator("img").count(), await page.getByRole("link").count()], [0, 1]);
  await page.getByText("<img src=x").click();
  await bell(tab, 2).waitFor();

  await page.evaluate(require("axe-core").source);
  for (const colorScheme of ["dark", "light"]) {
    await page.emulateMedia({ colorScheme });
    if (process.env.BELFRY_SCREENSHOTS) await page.screenshot({ path: `${process.env.BELFRY_SCREENSHOTS}/bell-${colorScheme}.png` });
    assert.deepEqual(await page.evaluate(async () => (await axe.run("belfry-inbox")).violations.map(({ id }) => id)), []);
  }
  await page.getByRole("listitem").filter({ hasText: "Bob" }).getByRole("button", { name: "Archive" }).press("Enter");
  await page.getByText("Bob").waitFor({ state: "detached" });
  await page.getByText("Mark all as read").click();
  await bell(tab, 0).waitFor();
  // The message is read, so its removal does not change the count.
  await post("/v1/withdrawals", { notification: JSON.parse(order).id });
  await page.getByText("Order 42").waitFor({ state: "detached" });
  await page.keyboard.press("Escape");
  await page.getByRole("dialog").waitFor({ state: "hidden" });
  assert.equal(await page.evaluate(countReloads, [false, [2]]), 1, "a full document evicts without an event");
  assert.equal(await page.evaluate(countReloads, [true, [2, 3, 9]]), 1, "one load covers the buffered events");
  assert.deepEqual(errors, []);
}

(async () => {
  await once(shop.listen(0, "127.0.0.1"), "listening");
  const browser = await chromium.launch({ executablePath: "/usr/bin/chromium-headless-shell", args: ["--no-sandbox", "--no-proxy-server"] });
  await visit(browser).finally(() => browser.close());
  process.exit(0);
})();
