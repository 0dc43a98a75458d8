// The API reference at /docs, on a server without configuration that is behind a path prefix.
// Arguments: the program, the store's kind (unused), a folder for pictures.
const assert = require("node:assert/strict");
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const fs = require("node:fs");
const http = require("node:http");
const { createInterface } = require("node:readline");
const { chromium } = require("playwright-core");

const [program, , pictures] = process.argv.slice(1);
const KEY = "an-operators-key-of-0123456789-abcdef";
const PREFIX = "/notify-service";

async function startServer() {
  const cwd = fs.mkdtempSync(`${require("node:os").tmpdir()}/api-reference`);
  const env = { PATH: process.env.PATH, BELFRY_BOOTSTRAP_KEY: KEY };
  const server = spawn(program, ["serve", "--ephemeral", "--port", "0"], {
    cwd,
    env,
    stdio: ["ignore", "pipe", "ignore"],
  });
  process.on("exit", () => {
    server.kill();
    fs.rmSync(cwd, { recursive: true, maxRetries: 5 });
  });
  for await (const line of createInterface(server.stdout)) {
    const url = line.match(/http:\/\/127\.0\.0\.1:\d+/);
    if (url) return url[0];
  }
  assert.fail("the server printed no address");
}

/** Returns the URL of a reverse proxy that serves `target` under the prefix, and nothing else. */
async function startProxy(target) {
  const proxy = http.createServer((request, response) => {
    if (!request.url.startsWith(`${PREFIX}/`)) return response.writeHead(404).end();
    const options = { method: request.method, headers: request.headers, agent: false };
    const forward = (answer) => answer.pipe(response.writeHead(answer.statusCode, answer.headers));
    request.pipe(http.request(target + request.url.slice(PREFIX.length), options, forward));
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${proxy.address().port}${PREFIX}`;
}

/** Sends every example of the document, in the order in which the reference shows them. */
async function checkExamples(url) {
  const { paths, tags } = await (await fetch(`${url}/openapi.json`)).json();
  const position = (operation) => tags.findIndex(({ name }) => name === operation.tags[0]) * 100 + operation["x-order"];
  const operations = Object.entries(paths)
    .flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, operation]) => ({ path, method, ...operation })),
    )
    .filter(({ requestBody }) => requestBody?.content["application/json"]?.example)
    .sort((a, b) => position(a) - position(b));
  assert.equal(operations.length, Object.keys(require("../../../crates/api/src/openapi/examples.json")).length);
  for (const { path, method, operationId, parameters, requestBody } of operations) {
    const filledPath = path.replace(/{(\w+)}/g, (_, name) => parameters.find((each) => each.name === name).example);
    const response = await fetch(url + filledPath, {
      method: method.toUpperCase(),
      headers: { authorization: `Bearer ${KEY}`, "content-type": "application/json", "idempotency-key": operationId },
      body: JSON.stringify(requestBody.content["application/json"].example),
    });
    assert(response.ok, `${operationId}: ${await response.text()}`);
  }
}

async function checkOrder(page) {
  await page.getByRole("main").getByRole("link", { name: "Send a notification" }).first().click();
  const sidebar = page.getByRole("complementary");
  await sidebar.getByRole("link", { name: "Cancel many notifications" }).waitFor();
  const links = await sidebar.getByRole("link").evaluateAll((all) => all.map((link) => link.hash));
  const operations = links.filter((hash) => hash.startsWith("#tag/notifications/"));
  assert.equal(
    links.find((hash) => hash.startsWith("#tag/")),
    "#tag/notifications",
  );
  assert.equal(operations[0], "#tag/notifications/POST/v1/notifications");
  assert.equal(operations.at(-3), "#tag/notifications/POST/v1/cancellations");
  assert.equal(operations.at(-2), "#tag/notifications/GET/v1/missed");
  assert.equal(operations.at(-1), "#tag/notifications/GET/v1/engagement");
  assert.equal(
    links.findLast((hash) => hash.startsWith("#tag-group/")),
    "#tag-group/operate",
  );
  await page
    .getByText(`curl ${page.url().split("/docs")[0]}/v1/notifications \\`)
    .first()
    .waitFor();
}

async function checkTestRequest(page, url) {
  await page.getByRole("button", { name: /Test Request.*post \/v1\/notifications\)/ }).click();
  const client = page.getByRole("dialog", { name: "API Client" });
  await client.getByRole("textbox", { name: "Bearer Token" }).fill(KEY);
  await page.keyboard.press("Tab");
  const [response] = await Promise.all([
    page.waitForResponse(`${url}/v1/notifications`),
    client.getByRole("button", { name: "Send post request" }).click(),
  ]);
  assert.equal(response.status(), 202, await response.text());
  await client
    .getByText((await response.json()).id)
    .first()
    .waitFor();
  await page.screenshot({ path: `${pictures}/api-reference-dark-1280.png` });
  await client.getByRole("button", { name: "Close Client" }).click();
}

async function checkSearch(page) {
  await page.getByRole("button", { name: "Open Search" }).click();
  await page.getByRole("combobox", { name: "search" }).fill("Trigger a workflow");
  await page.getByRole("option", { name: "Trigger a workflow" }).first().waitFor();
  await page.keyboard.press("Escape");
}

async function checkKeyIsNotStored(page) {
  const stored = await page.context().storageState({ indexedDB: true });
  const session = await page.evaluate(() => ({ ...sessionStorage }));
  assert(!JSON.stringify([stored, session, page.url()]).includes(KEY));
}

async function checkDarkThemeOnAPhone(page) {
  await page.setViewportSize({ width: 390, height: 800 });
  assert(await page.evaluate(() => document.body.matches(".dark-mode")));
  await page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);
  await page.screenshot({ path: `${pictures}/api-reference-dark-390.png` });
}

/** Stops at the redirect, because drawing all the schemas takes seconds. */
async function checkLinkToSchema(page, url) {
  await page.goto("about:blank");
  const redirected = page.waitForEvent("framenavigated", (frame) => frame.url().endsWith("#models/NewNotification"));
  await Promise.all([redirected, page.goto(`${url}/docs#NewNotification`, { waitUntil: "commit" })]);
}

async function main() {
  const url = await startProxy(await startServer());
  await checkExamples(url);
  const browser = await chromium.launch({
    executablePath: "/usr/bin/chromium-headless-shell",
    args: ["--no-sandbox", "--no-proxy-server"],
  });
  const page = await browser.newPage({
    viewport: { width: 1280, height: 800 },
    colorScheme: "dark",
    reducedMotion: "reduce",
  });
  page.setDefaultTimeout(180_000);
  // The policy would block a request to another host, so an attempt shows up as a violation.
  const problems = [];
  // One of the viewer's libraries tests whether `eval` is allowed, and works without it.
  await page.exposeFunction("reportViolation", (blocked) => blocked === "eval" || problems.push(`blocked: ${blocked}`));
  await page.addInitScript(() =>
    addEventListener("securitypolicyviolation", (event) => window.reportViolation(event.blockedURI)),
  );
  page.on("pageerror", (error) => problems.push(error));
  await page.route(
    ({ href }) => !href.startsWith(`${url}/`),
    (route) => (problems.push(`requested: ${route.request().url()}`), route.abort()),
  );

  await page.goto(`${url}/docs`);
  await checkOrder(page);
  await checkTestRequest(page, url);
  await checkSearch(page);
  await checkKeyIsNotStored(page);
  await checkDarkThemeOnAPhone(page);
  await checkLinkToSchema(page, url);
  assert.deepEqual(problems, []);
  await browser.close();
}

main().then(
  () => process.exit(),
  (error) => (console.error(error), process.exit(1)),
);
