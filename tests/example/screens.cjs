// Clicks random switches on the hosted page and in React, and checks that Belfry then sends exactly what they show.
// scripts/check-example runs this where the packed React package is installed. Argument: a folder for pictures.
// BELFRY_SCREENS_SEED selects other clicks.
const assert = require("node:assert/strict");
const { spawn } = require("node:child_process");
const { createHash } = require("node:crypto");
const { once } = require("node:events");
const { mkdtempSync, rmSync } = require("node:fs");
const { createServer } = require("node:http");
const { tmpdir } = require("node:os");
const { createInterface } = require("node:readline");
const { chromium } = require("playwright-core");
const { App, TIMEOUT_MS } = require("./app.cjs");

const esbuild = require(require.resolve("esbuild", { paths: [process.cwd()] }));

const SEED = process.env.BELFRY_SCREENS_SEED ?? "1";
const ROUNDS = 6;
const BRANDS = [undefined, "acme"];
/** What the tenant sends. The class `marketing` does not list push among its channels. */
const ROWS = [
  { title: "Orders and messages", kind: { class: "transactional" }, channels: ["Email", "Push", "SMS"] },
  { title: "Mentions", kind: { category: "mentions" }, channels: ["Email", "Push", "SMS"] },
  { title: "News and offers", kind: { class: "marketing" }, channels: ["Email", "Push"] },
  { title: "Tips", kind: { category: "tips" }, channels: ["Email", "Push"] },
  { title: "Partner offers", kind: { category: "partners" }, channels: ["Email"] },
];
const SWITCHES = ROWS.flatMap((row) =>
  row.channels.map((channel) => ({ ...row, channel, name: `${row.title}: ${channel}` })),
);
const REACT_APP = `
  import { BelfryProvider, Preferences } from "belfry-react";
  import "belfry-react/styles.css";
  import { createRoot } from "react-dom/client";

  const { url, workspace, grant } = JSON.parse(new URLSearchParams(location.search).get("props"));
  createRoot(document.querySelector("main")).render(
    <BelfryProvider url={url} workspace={workspace} getToken={async () => grant}><Preferences /></BelfryProvider>,
  );`;

let drawCount = 0;
const random = (bound) => createHash("sha256").update(`${SEED}/${drawCount++}`).digest().readUInt32BE() % bound;

const checkbox = (page, { title, channel }) =>
  page.getByRole("group", { name: title, exact: true }).getByLabel(channel);

const SCREENS = {
  hosted: {
    url: async ({ app, id, brand }) => (await app.belfry("POST", `preferences/${id}/link`, { brand })).url,
    async flip(page, switches) {
      for (const item of switches) await checkbox(page, item).click();
      await Promise.all([page.waitForEvent("load"), page.getByRole("button", { name: "Save" }).click()]);
      assert.match(await page.innerText("body"), /Saved\./);
    },
  },
  react: {
    async url({ app, id, brand }) {
      const grant = await app.belfry("POST", `recipients/${id}/token`, { can: ["preferences"], brand });
      const props = JSON.stringify({ url: app.belfryUrl, workspace: brand, grant });
      return `${app.url}/?${new URLSearchParams({ props })}`;
    },
    async flip(page, switches) {
      const isWrite = (response) => ["PATCH", "POST"].includes(response.request().method());
      for (const item of switches) {
        const [response] = await Promise.all([page.waitForResponse(isWrite), checkbox(page, item).click()]);
        assert(response.ok(), await response.text());
      }
    },
  },
};

async function serveReact() {
  const stdin = { contents: REACT_APP, loader: "jsx", resolveDir: process.cwd() };
  const options = { stdin, bundle: true, minify: true, jsx: "automatic", write: false, outdir: "out" };
  const [script, style] = esbuild.buildSync(options).outputFiles;
  const html = `<!doctype html><style>body{font-family:sans-serif}${style.text}</style>
    <main></main><script src="/app.js"></script>`;
  const server = createServer(({ url }, response) => response.end(url === "/app.js" ? script.text : html));
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${server.address().port}`;
}

async function startBelfry(url) {
  const key = crypto.randomUUID();
  const cwd = mkdtempSync(`${tmpdir()}/belfry-screens-`);
  const env = {
    ...process.env,
    BELFRY_BOOTSTRAP_KEY: key,
    BELFRY__HTTP__CORS_ORIGINS: JSON.stringify([url]),
    BELFRY__LOG__LEVEL: "error",
  };
  const options = ["--output", "json", "serve", "--ephemeral", "--port", "0"];
  const server = spawn(process.env.BELFRY_PROGRAM, options, { cwd, env, stdio: ["ignore", "pipe", "inherit"] });
  process.on("exit", () => (server.kill(), rmSync(cwd, { recursive: true })));
  for await (const line of createInterface(server.stdout)) {
    const belfryUrl = /"api": ?"(.+?)\/v1"/.exec(line)?.[1];
    if (belfryUrl) return Object.assign(new App(), { url, belfryUrl, key });
  }
  assert.fail("Belfry printed no address");
}

async function storeDefinitions(app) {
  await app.belfry("PUT", "categories/mentions", { class: "transactional", titles: { en: "Mentions" } });
  await app.belfry("PUT", "categories/tips", { class: "marketing", titles: { en: "Tips" } });
  const optIn = { class: "marketing", titles: { en: "Partner offers" }, defaults: { all: false } };
  await app.belfry("PUT", "categories/partners", optIn);
  const defaults = { categories: { mentions: { email: false }, marketing: { push: false } } };
  await app.belfry("PUT", "brands/acme", { name: "Acme", workspace: true, defaults });
}

/** Sends one message for each switch, and returns which of them were not suppressed. */
async function sent({ app, id, brand }) {
  const items = SWITCHES.map(({ kind, channel }) => ({
    ...kind,
    key: crypto.randomUUID(),
    brand,
    to: { recipient: id, phone: "+46701234567", devices: [{ kind: "fcm", token: `token-of-${id}` }] },
    channels: [channel.toLowerCase()],
    content: { subject: "Hello", text: "Hello", sms: "Hello", push: { title: "Hello" } },
  }));
  const { data: results } = await app.belfry("POST", "notifications/batch", { items });
  const isSent = (result) => {
    assert(["queued", "suppressed"].includes(result.notification?.state), JSON.stringify(result));
    return result.notification.state === "queued";
  };
  return Object.fromEntries(SWITCHES.map(({ name }, index) => [name, isSent(results[index])]));
}

/** Loads the screen, and returns the state of every switch on it. */
async function shown(page, url) {
  await page.goto(url);
  await page.locator("[type=checkbox]").first().waitFor();
  const states = await page.locator("[name=on], .belfry-class [role=switch]").evaluateAll((inputs) =>
    inputs.map((input) => {
      const title = input.closest("fieldset")?.querySelector("legend").textContent;
      return [input.ariaLabel ?? `${title}: ${input.labels[0].textContent.trim()}`, input.checked];
    }),
  );
  return Object.fromEntries(states);
}

async function switchingOffAndOnChangesNothingAnywhere(page, screen, person) {
  const sentEverywhere = () => Promise.all(BRANDS.map((brand) => sent({ ...person, brand })));
  const before = await sentEverywhere();
  const states = await shown(page, await screen.url(person));
  const ticked = SWITCHES.filter(({ name }) => states[name]);
  await screen.flip(page, ticked);
  await screen.flip(page, ticked);
  assert.deepEqual(await sentEverywhere(), before);
}

async function randomClicksChangeOnlyTheirOwnSwitches(page, screen, person) {
  const url = await screen.url(person);
  const expected = await shown(page, url);
  for (let round = 0; round < ROUNDS; round++) {
    const clicks = Array.from({ length: 1 + random(4) }, () => SWITCHES[random(SWITCHES.length)]);
    await screen.flip(page, clicks);
    for (const { name } of clicks) expected[name] = !expected[name];
    assert.deepEqual(await shown(page, url), expected);
    assert.deepEqual(await sent(person), expected);
  }
}

async function main() {
  const app = await startBelfry(await serveReact());
  await storeDefinitions(app);
  const browser = await chromium.launch({
    executablePath: "/usr/bin/chromium-headless-shell",
    args: ["--no-sandbox", "--no-proxy-server"],
  });
  const page = await browser.newPage({ viewport: { width: 800, height: 600 }, reducedMotion: "reduce" });
  page.setDefaultTimeout(TIMEOUT_MS);
  for (const [name, screen] of Object.entries(SCREENS)) {
    for (const brand of BRANDS) {
      const person = { app, id: `${name}-${brand ?? "general"}`, brand };
      const address = `${person.id}@example.com`;
      await app.belfry("PUT", `recipients/${person.id}`, { email: address });
      await app.belfry("PUT", `preferences/${person.id}`, { every: { sms: false } });
      if (brand) await app.belfry("POST", "suppressions", { channel: "email", address, kind: "unsubscribe", brand });
      else await switchingOffAndOnChangesNothingAnywhere(page, screen, person);
      await randomClicksChangeOnlyTheirOwnSwitches(page, screen, person);
      await page.screenshot({ path: `${process.argv[2]}/screens-${person.id}.png`, fullPage: true });
    }
  }
  await browser.close();
}

main().then(
  () => process.exit(),
  (error) => (console.error(`seed ${SEED}:`, error), process.exit(1)),
);
