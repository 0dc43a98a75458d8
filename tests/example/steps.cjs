// Steps in the browser that the stories share.
const assert = require("node:assert/strict");
const { checkScreen } = require("../it/dashboard/page-checks.cjs");

const pictures = process.argv[2];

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

const toggle = (page, name, checked) => page.getByRole("switch", { name, checked });
const enter = (page, workspace) => page.getByLabel("Workspace").selectOption(workspace);

module.exports = { bell, check, enter, go, saved, toggle };
