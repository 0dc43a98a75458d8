// A workflow from an empty page to its funnel, without a terminal or JSON.
const assert = require("node:assert/strict");
const http = require("node:http");
const { checkScreen } = require("./page-checks.cjs");
const checkEditor = require("./workflow-editor.cjs");
const { editorGestures } = require("./workflow-gestures.cjs");

const site = {};

/** The product's site. It is also Belfry's public address, because the node's own port is not known in advance. */
async function settings(listening) {
  const server = http.createServer(({ url }, response) => {
    if (url.startsWith("/u/")) response.writeHead(307, { location: site.belfry + url }).end();
    else response.end("Your first project");
  });
  site.url = `http://127.0.0.1:${await listening(server)}`;
  return `http.public_url = "${site.url}"\nenvironments.staging.outbox = true`;
}

async function writesTheEmail({
  page,
  dialog,
  open,
  choose,
  create,
  add,
  press,
  click,
  confirm,
  sees,
  loaded,
  picture,
}) {
  await open("workflows");
  await choose(/default.*live/, "default/staging");
  await create("onboarding", "Empty");
  await press("Publish");
  await page.getByText("Add a step first.").waitFor();
  assert.equal(await page.locator(".notice").count(), 0);
  await add("at the end", "Send a message", "hello");
  await page.getByRole("region", { name: "Settings" }).getByText("Choose a template.").waitFor();
  await press("New template");
  await dialog.getByRole("button", { name: "New template" }).click();
  const wording = {
    Subject: "Welcome aboard, {{ belfry.recipient.id }}",
    Body: "Your workspace is **ready**.",
    "Button label": "Create a project",
    "Button link": `${site.url}/start`,
  };
  for (const [name, text] of Object.entries(wording)) {
    await page.getByRole("textbox", { name, exact: true }).press("ControlOrMeta+a");
    await page.keyboard.insertText(text);
  }
  await press("Save draft");
  await page.getByText("Saved, not published").first().waitFor();
  await loaded();
  await picture("workflow-wording");
  await click("Back to onboarding");
  await sees("The template is not published.");
  await picture("workflow-template-draft");
  await press("Publish template");
  await confirm();
  await page.getByRole("button", { name: "1 problem" }).waitFor({ state: "detached" });
  await sees("Send onboarding_hello by email");
}

async function addsWaitAndBranch(stage) {
  const { field, add, press, sees } = stage;
  await add("at the end", "Wait for something", "interest");
  await field("Wait for").selectOption({ label: "A reaction to an earlier message" });
  await field("Wait at most").fill("2");
  await sees("Wait up to 2 days until hello was clicked");
  await add("at the end", "Branch", "next");
  await press("Add rule");
  await sees("If interest happened in time");
  await add("to path 1 of next", "Send a message", "first_steps");
  await field("Template").selectOption("welcome");
  await add("to path 2 of next", "Send a message", "reminder");
  await field("Template").selectOption("onboarding_hello");
  await press("next");
  await checkScreen(stage, "workflow-editor");
}

async function tracksClicks({ page, dialog, press, picture }) {
  await press("Send me a test");
  await dialog.getByText("hello: A later step depends on its clicks").waitFor();
  await picture("workflow-test-warnings");
  await press("Cancel");
  const warning = page.locator(".notice", { hasText: "track" });
  await warning.waitFor();
  await press("Trigger");
  await press("New category");
  await dialog.getByLabel("Name", { exact: true }).fill("tips");
  await dialog.getByLabel("Class", { exact: true }).selectOption("transactional");
  await dialog.getByLabel("Title", { exact: true }).fill("Tips");
  await dialog.getByLabel("Track clicks").check();
  await picture("workflow-category");
  await press("Save category");
  await warning.waitFor({ state: "detached" });
}

async function playsIt(stage) {
  const { page, press, messagesTo } = stage;
  await press("Play");
  assert.deepEqual(await messagesTo("Ann"), ["At once: hello", "After 5 minutes: first_steps"]);
  assert.deepEqual(await messagesTo("Ben"), ["At once: hello", "After 2 days: reminder"]);
  await page.frameLocator("iframe").getByRole("link", { name: "Create a project" }).waitFor();
  await checkScreen(stage, "workflow-play");
  await page.getByLabel("Time after the trigger: unit").selectOption("days");
  assert.deepEqual(await messagesTo("Ann"), ["At once: hello", "After 2 days: reminder"]);
}

async function publishesAndPromotes({ page, dialog, press, confirm, choose, click, picture }) {
  await press("Publish");
  await dialog.getByText("Send welcome by email").waitFor();
  await picture("workflow-publish");
  await confirm();
  await press("Promote");
  await dialog.getByText("onboarding_hello").first().waitFor();
  await picture("workflow-promote");
  await confirm();
  await choose(/default.*staging/, "default/live");
  await click("onboarding");
  await page.getByRole("group", { name: "Path 2 of next" }).getByText("reminder").waitFor();
}

async function triggersAndClicks(stage) {
  const { page, dialog, press, confirm, open, sees, picture } = stage;
  await press("Trigger");
  await dialog.getByLabel("Recipients").fill("pam");
  await dialog.getByLabel("Email of the new recipient").fill("pam@example.com");
  await dialog.getByLabel("Value of sender").fill("Shop");
  await picture("workflow-trigger");
  await press("Actor and cancel key");
  await dialog.getByLabel("Actor", { exact: true }).fill("sam");
  await press("Actor and cancel key");
  await confirm();
  const row = page.getByRole("row", { name: /Waiting interest/ });
  await row.waitFor();
  await sees(/^sam$/);
  await picture("workflow-triggered");
  await row.getByRole("link").click();
  await sees("onboarding, for pam");
  const run = page.url();
  await open("outbox");
  await page.getByRole("row", { name: "Welcome aboard, pam" }).getByRole("button").click();
  await page.frameLocator("iframe").getByText("Your workspace is ready.", { exact: true }).last().waitFor();
  await picture("workflow-outbox");
  // The outbox's frame is sandboxed, so the link is opened as a mail program would open it.
  await page.goto(
    await page.frameLocator("iframe").getByRole("link", { name: "Create a project" }).getAttribute("href"),
  );
  assert.equal(page.url(), `${site.url}/start`);
  await page.goto(run);
  await sees("first_steps sent");
  await sees("“interest happened in time”");
  await picture("workflow-run");
}

async function seesTheFunnel(stage) {
  const { page, open, click } = stage;
  await open("workflows/onboarding");
  await page.getByRole("listitem", { name: "interest" }).getByText("1 matched").waitFor();
  await checkScreen(stage, "workflow-branches");
  await click("Engagement");
  const stages = page.getByRole("list", { name: "Funnel" }).getByRole("listitem");
  await stages.filter({ hasText: "Sent" }).first().getByText("2", { exact: true }).waitFor();
  await stages.filter({ hasText: "Clicked" }).getByText("1", { exact: true }).waitFor();
  // Only clicks are tracked, and each counts as an open.
  await stages.filter({ hasText: "Opened" }).getByText("50% of 2").waitFor();
  await page.getByRole("row", { name: /^reminder 0 0 0 0 / }).waitFor();
  await page.getByRole("row", { name: /^hello 0 0 0 1 .* 1 100%/ }).waitFor();
  await stage.picture("workflow-funnel");
}

require("./stage.cjs")(async (stage) => {
  site.belfry = stage.url;
  Object.assign(stage, editorGestures(stage));
  await writesTheEmail(stage);
  await addsWaitAndBranch(stage);
  await tracksClicks(stage);
  await playsIt(stage);
  await publishesAndPromotes(stage);
  await triggersAndClicks(stage);
  await seesTheFunnel(stage);
  await checkEditor(stage);
}, settings);
