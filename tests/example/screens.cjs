// Clicks random switches on the hosted page and in React, and checks that Belfry then sends exactly what they show.
// scripts/check/example runs this where the packed React package is installed. Argument: a folder for pictures.
// BELFRY_SCREENS_SEED selects other clicks.
const assert = require("node:assert/strict");
const { createHash } = require("node:crypto");
const { once } = require("node:events");
const { createServer } = require("node:http");
const { chromium } = require("playwright-core");
const { startBelfry, TIMEOUT_MS } = require("./app.cjs");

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
const toSwitches = (rows) =>
  rows.flatMap((row) => row.channels.map((channel) => ({ ...row, channel, name: `${row.title}: ${channel}` })));
const SWITCHES = toSwitches(ROWS);
const MARKETING = toSwitches(ROWS.slice(2));
/** A category that is created, and a channel that is first used, after people have made their choices. */
const LATER = toSwitches([
  { title: "Events", kind: { category: "events" }, channels: ["Email"] },
  { title: "Tips", kind: { category: "tips" }, channels: ["SMS"] },
]);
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

const classButton = (page, label) => page.getByRole("button", { name: `${label}: News and offers` });
const allSetTo = (switches, isOn) => Object.fromEntries(switches.map(({ name }) => [name, isOn]));

const SCREENS = {
  hosted: {
    url: async ({ app, id, brand }) => (await app.belfry("POST", `preferences/${id}/link`, { brand })).url,
    async flip(page, switches) {
      for (const item of switches) await checkbox(page, item).click();
      // Enter must save the form, and not press the button of its first class.
      await this.save(page, () => checkbox(page, switches[0]).press("Enter"));
    },
    async save(page, act) {
      await Promise.all([page.waitForEvent("load"), act()]);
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
      for (const item of switches) await this.save(page, () => checkbox(page, item).click());
    },
    async save(page, act) {
      const isWrite = (response) => ["PATCH", "POST"].includes(response.request().method());
      const [response] = await Promise.all([page.waitForResponse(isWrite), act()]);
      assert(response.ok(), await response.text());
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

async function storeDefinitions(app) {
  await app.belfry("PUT", "categories/mentions", { class: "transactional", titles: { en: "Mentions" } });
  await app.belfry("PUT", "categories/tips", { class: "marketing", titles: { en: "Tips" } });
  const optIn = { class: "marketing", titles: { en: "Partner offers" }, defaults: { all: false } };
  await app.belfry("PUT", "categories/partners", optIn);
  const defaults = { categories: { mentions: { email: false }, marketing: { push: false } } };
  await app.belfry("PUT", "brands/acme", { name: "Acme", workspace: true, defaults });
}

/** Sends one message for each switch, and returns which of them were not suppressed. */
async function sent({ app, id, brand }, switches = SWITCHES) {
  const items = switches.map(({ kind, channel }) => ({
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
  return Object.fromEntries(switches.map(({ name }, index) => [name, isSent(results[index])]));
}

/** Loads the screen, and returns the state of every switch on it. */
async function shown(page, url) {
  await page.goto(url);
  await page.locator("[type=checkbox]").first().waitFor();
  const states = await page.locator("[name=on], .belfry-class [role=switch]").evaluateAll((inputs) =>
    inputs.map((input) => {
      const row = input.closest("fieldset");
      const title = row?.ariaLabel ?? row?.querySelector("legend").textContent;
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

async function aClassOffAndOnRestoresItsSwitches(page, screen, person) {
  const url = await screen.url(person);
  const [first] = MARKETING;
  if (!(await shown(page, url))[first.name]) await screen.flip(page, [first]);
  const before = await shown(page, url);
  const states = { "Turn off all": { ...before, ...allSetTo(MARKETING, false) }, "Turn back on": before };
  for (const [label, expected] of Object.entries(states)) {
    await screen.save(page, () => classButton(page, label).click());
    assert.deepEqual(await shown(page, url), expected);
    assert.deepEqual(await sent(person), expected);
  }
}

/** Has new people refuse marketing in each way, and undo that. Returns them with what they must get from then on. */
async function refuseMarketing(page, screen, { app, id, brand }) {
  const people = [];
  for (const way of ["button", "rows", "button-undone", "rows-undone"]) {
    const person = { app, id: `${id}-${way}`, brand };
    await app.belfry("PUT", `recipients/${person.id}`, { email: `${person.id}@example.com` });
    const before = await shown(page, await screen.url(person));
    const ticked = MARKETING.filter(({ name }) => before[name]);
    const isUndone = way.endsWith("undone");
    for (const label of isUndone ? ["Turn off all", "Turn back on"] : ["Turn off all"]) {
      if (way.startsWith("rows")) await screen.flip(page, ticked);
      else await screen.save(page, () => classButton(page, label).click());
    }
    people.push({ screen, person, expected: { ...before, ...allSetTo([...ticked, ...LATER], isUndone) } });
  }
  return people;
}

async function aRefusalCoversWhatComesLater(page, { screen, person, expected }) {
  const url = await screen.url(person);
  assert.deepEqual(await sent(person, [...SWITCHES, ...LATER]), expected, person.id);
  assert.deepEqual(await shown(page, url), expected, person.id);
  const [first] = MARKETING;
  if (expected[first.name]) return;
  if (person.id.endsWith("general-button")) await takePicture(page, person);
  await screen.flip(page, [first]);
  assert.deepEqual(await sent(person, [...SWITCHES, ...LATER]), { ...expected, [first.name]: true }, person.id);
}

const takePicture = (page, { id }) => page.screenshot({ path: `${process.argv[2]}/screens-${id}.png`, fullPage: true });

async function main() {
  const app = await startBelfry(await serveReact());
  await storeDefinitions(app);
  const browser = await chromium.launch({
    executablePath: "/usr/bin/chromium-headless-shell",
    args: ["--no-sandbox", "--no-proxy-server"],
  });
  const page = await browser.newPage({ viewport: { width: 800, height: 600 }, reducedMotion: "reduce" });
  page.setDefaultTimeout(TIMEOUT_MS);
  const refusals = [];
  for (const [name, screen] of Object.entries(SCREENS)) {
    for (const brand of BRANDS) {
      const person = { app, id: `${name}-${brand ?? "general"}`, brand };
      const address = `${person.id}@example.com`;
      await app.belfry("PUT", `recipients/${person.id}`, { email: address });
      await app.belfry("PUT", `preferences/${person.id}`, { every: { sms: false } });
      if (brand) await app.belfry("POST", "suppressions", { channel: "email", address, kind: "unsubscribe", brand });
      else await switchingOffAndOnChangesNothingAnywhere(page, screen, person);
      await randomClicksChangeOnlyTheirOwnSwitches(page, screen, person);
      await aClassOffAndOnRestoresItsSwitches(page, screen, person);
      await takePicture(page, person);
      refusals.push(...(await refuseMarketing(page, screen, person)));
    }
  }
  await app.belfry("PUT", "categories/events", { class: "marketing", titles: { en: "Events" } });
  for (const refusal of refusals) await aRefusalCoversWhatComesLater(page, refusal);
  await browser.close();
}

main().then(
  () => process.exit(),
  (error) => (console.error(`seed ${SEED}:`, error), process.exit(1)),
);
