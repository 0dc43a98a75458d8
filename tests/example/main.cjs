// Tests the example app. scripts/check/example runs this in the built app's folder. Argument: a folder for pictures.
const assert = require("node:assert/strict");
const { chromium } = require("playwright-core");
const { App, TIMEOUT_MS, USERS } = require("./app.cjs");

/** They run in this order, and each continues from the one before. */
const STORIES = [
  ...require("./comments.cjs"),
  ...require("./people.cjs"),
  ...require("./inbox.cjs"),
  ...require("./preferences.cjs"),
  ...require("./slack.cjs"),
];
const problems = [];

async function openAs(context, url, user) {
  const page = await context.newPage();
  page.on("pageerror", (error) => problems.push(error));
  page.on("dialog", (dialog) => (problems.push("a script opened a dialog"), dialog.dismiss()));
  await page.addInitScript((id) => window === top && (sessionStorage.user ??= id), user);
  await page.goto(url);
  await page.getByRole("button", { name: "Unwatch" }).waitFor();
  return page;
}

async function main() {
  const app = await App.start();
  const browser = await chromium.launch({
    executablePath: "/usr/bin/chromium-headless-shell",
    args: ["--no-sandbox", "--no-proxy-server", "--disable-site-isolation-trials"],
  });
  const context = await browser.newContext({
    viewport: { width: 1280, height: 800 },
    reducedMotion: "reduce",
    timezoneId: "UTC",
  });
  context.setDefaultTimeout(TIMEOUT_MS);
  await context.route(
    ({ hostname }) => hostname !== "127.0.0.1",
    (route) => (problems.push(`requested ${route.request().url()}`), route.abort()),
  );
  const pages = {};
  for (const user of ["ann", "bob", "cat"]) pages[user] = await openAs(context, app.url, USERS[user]);

  for (const story of STORIES) await story({ app, ...pages });
  assert.deepEqual(problems, []);
  await browser.close();
}

main().then(
  () => process.exit(),
  (error) => (console.error(error, problems), process.exit(1)),
);
