// The example app, from a comment to the bell to one batched email. scripts/check-example runs this in the built app's
// folder. Argument: a folder for pictures.
const assert = require("node:assert/strict");
const { spawn } = require("node:child_process");
const { createInterface } = require("node:readline");
const { chromium } = require("playwright-core");
const { checkScreen } = require("../it/dashboard/page-checks.cjs");
const XSS_STRINGS = require("../it/dashboard/xss-strings.cjs");

const pictures = process.argv[2];
const TITLE = "Spring launch plan";
const FIRST = "Could we move the press preview to the second week?";
// One string for each kind of tag, each with another way out of its context.
const HOSTILE = [0, 22, 44, 66, 88, 110, 132, 154, 176, 198].map((index) => XSS_STRINGS[index]);
const [SECOND, THIRD] = [HOSTILE.slice(0, 5).join(" "), HOSTILE.slice(5).join(" ")];
const problems = [];

/** Starts the app. Its batches close at the third comment, so that the test does not depend on time. */
async function startApp() {
  const env = { ...process.env, PORT: "0", BATCH_WINDOW: "1d", BATCH_SIZE: "3" };
  const app = spawn("node", ["dist/server.js"], { env, stdio: ["ignore", "pipe", "inherit"] });
  process.on("exit", () => app.kill());
  for await (const line of createInterface(app.stdout)) {
    const url = line.match(/Example app +(\S+)/);
    if (url) return url[1];
  }
  assert.fail("the app printed no address");
}

async function openAs(context, url, user) {
  const page = await context.newPage();
  page.on("pageerror", (error) => problems.push(error));
  page.on("dialog", (dialog) => (problems.push("a script opened a dialog"), dialog.dismiss()));
  await page.addInitScript((id) => window === top && (sessionStorage.user ??= id), user);
  await page.goto(url);
  await page.getByRole("button", { name: "Unwatch" }).waitFor();
  return page;
}

async function check(page, name) {
  const picture = (file) => page.screenshot({ path: `${pictures}/${file}.png`, animations: "disabled" });
  await checkScreen({ page, picture }, name);
  for (const frame of page.frames()) assert.equal(await frame.locator("[evil]").count(), 0, name);
}

const go = (page, name) => page.getByRole("navigation").getByRole("link", { name }).click();
const bell = (page, unread) =>
  page.getByRole("button", { name: unread ? `Notifications, ${unread} unread` : "Notifications", exact: true });
const saved = (page, method, click) =>
  Promise.all([page.waitForResponse((response) => response.request().method() === method && response.ok()), click]);

async function comment(page, text, clickCount = 1) {
  await page.getByLabel("Your comment").fill(text);
  await page.getByRole("button", { name: "Comment", exact: true }).click({ clickCount });
  await page.getByRole("article").getByText(text).waitFor();
}

/** Waits for the user's only email, and returns its text. */
async function onlyMail(page, subject) {
  await go(page, "Email");
  await page.getByRole("article").waitFor();
  assert.deepEqual(await page.getByRole("article").getByRole("heading").allInnerTexts(), [subject]);
  await page.frameLocator("iframe").getByRole("link", { name: "Reply" }).waitFor();
  return page.frameLocator("iframe").locator("body").innerText();
}

async function commentsReachTheBellAndOneEmail({ ann, bob, cat }) {
  await go(ann, "Budget");
  await comment(bob, FIRST, 2);
  // Ann reads the first comment in the app, which leads her to its document.
  await bell(ann, 1).click();
  const message = ann.getByRole("dialog").getByRole("link", { name: `Bob Okafor commented on ${TITLE}` });
  await saved(ann, "PUT", message.click());
  await ann.getByRole("article").getByText(FIRST).waitFor();
  await bell(ann, 0).waitFor();

  await comment(bob, SECOND);
  await comment(bob, THIRD);
  await check(bob, "document");
  assert.equal(await bob.getByRole("article").count(), 3, "a double click adds one comment");
  await bell(cat, 3).click();
  await cat.getByRole("dialog").getByText(THIRD).waitFor();
  await check(cat, "bell");
  await cat.keyboard.press("Escape");

  const catsMail = await onlyMail(cat, `3 new comments on ${TITLE}`);
  for (const text of [FIRST, SECOND, THIRD]) assert(catsMail.includes(text), catsMail);
  await check(cat, "mail");
  assert(!(await onlyMail(ann, `2 new comments on ${TITLE}`)).includes(FIRST));
}

async function preferencesAreSavedAndRepliesArrive({ bob, cat }) {
  await go(cat, "Preferences");
  await saved(cat, "PATCH", cat.getByRole("switch", { name: "Comments: Email", checked: true }).click());
  await saved(cat, "PUT", cat.getByRole("button", { name: `Mute: ${TITLE}` }).click());
  await cat.reload();
  await cat.getByRole("switch", { name: "Comments: Email", checked: false }).waitFor();
  await cat.getByRole("button", { name: `Unmute: ${TITLE}` }).waitFor();
  await check(cat, "preferences");
  await go(cat, TITLE);
  await cat.getByRole("button", { name: "Watch", exact: true }).click();
  await cat.getByRole("button", { name: "Unwatch" }).waitFor();

  // Bob has heard nothing of his own comments, so Cat's reply is his only message.
  await comment(cat, "That works for me.");
  await bell(bob, 1).click();
  await bob.getByRole("dialog").getByText("That works for me.").waitFor();
  await bell(bob, 1).waitFor();
  await cat.getByRole("button", { name: "Delete" }).click();
  await cat.getByRole("article").getByText("That works for me.").waitFor({ state: "detached" });
}

async function main() {
  const url = await startApp();
  const browser = await chromium.launch({
    executablePath: "/usr/bin/chromium-headless-shell",
    args: ["--no-sandbox", "--no-proxy-server", "--disable-site-isolation-trials"],
  });
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, reducedMotion: "reduce" });
  context.setDefaultTimeout(180_000);
  await context.route(
    ({ hostname }) => hostname !== "127.0.0.1",
    (route) => (problems.push(`requested ${route.request().url()}`), route.abort()),
  );
  const pages = {};
  for (const user of ["ann", "bob", "cat"]) pages[user] = await openAs(context, url, user);

  await commentsReachTheBellAndOneEmail(pages);
  await preferencesAreSavedAndRepliesArrive(pages);
  assert.deepEqual(problems, []);
  await browser.close();
}

main().then(
  () => process.exit(),
  (error) => (console.error(error, problems), process.exit(1)),
);
