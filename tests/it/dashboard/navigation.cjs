// The frame around the screens: links, the command palette, shortcuts, menus and the phone layout, and Settings.
const assert = require("node:assert/strict");
const { checkScreen, switchToNewUser } = require("./page-checks.cjs");

/** Links, and the title of the screen that each opens. */
const LINKS = {
  "overview/24h": "Overview",
  providers: "Providers",
  "dead-letters": "Dead letters",
  pauses: "Pauses",
  find: "Search",
  "activity/failed": "Notifications",
  codes: "One-time codes",
  recipients: "Recipients",
  broadcasts: "Broadcasts",
  "templates/order_shipped/de": "Usage",
  outbox: "Outbox",
  repeats: "Duplicates",
  guarantees: "Guarantees",
  nodes: "Nodes and store",
  "reconcile/1700000000000/1700000060000": "Reconciliation",
  users: "Users",
  audit: "Audit log",
};

const showsScreen = (page, title) => page.waitForFunction((title) => document.title === `${title} · Belfry`, title);
const hasFocus = (page, locator) => locator.and(page.locator(":focus")).waitFor();

async function linksOpenTheirScreens({ page, open }) {
  for (const [path, title] of Object.entries(LINKS)) {
    await open(path);
    await showsScreen(page, title);
  }
  await open("no-such-screen");
  await showsScreen(page, "Overview");
}

async function keyboardReachesEverything(stage) {
  const { page, twice, loaded } = stage;
  const palette = page.getByRole("dialog", { name: "Command palette" });
  async function type(text) {
    await page.keyboard.press("/");
    await hasFocus(page, palette.getByRole("combobox"));
    await page.keyboard.insertText(text);
  }
  await type("");
  await checkScreen(stage, "palette");
  await page.keyboard.insertText("audit");
  await page.keyboard.press("Enter");
  await showsScreen(page, "Audit log");

  // Text that matches a page can still be searched for.
  await type("audit");
  await palette.getByRole("option", { name: "Audit log", selected: true }).waitFor();
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("Enter");
  await showsScreen(page, "Search");
  await type(twice);
  await page.keyboard.press("Enter");
  await page.waitForURL((url) => url.hash.includes(twice));

  await stage.open("nodes");
  await page.keyboard.press("g");
  await page.keyboard.press("t");
  await showsScreen(page, "Templates");
  await loaded();
  const rows = page.locator("tbody a");
  await page.keyboard.press("j");
  await page.keyboard.press("ArrowDown");
  await hasFocus(page, rows.nth(1));
  await page.keyboard.press("k");
  await hasFocus(page, rows.first());
}

async function keysAreCreatedShownOnceAndRevoked(stage) {
  const { page, url, command, choose, confirm, open, sees } = stage;
  await command("create api", "Create API key");
  const dialog = page.locator("dialog[open]");
  await hasFocus(page, dialog.getByLabel("Name"));
  await dialog.getByLabel("Name").fill("Checkout");
  await dialog.getByLabel("Tenant").fill("acme");
  await dialog.getByLabel("Permissions").selectOption("Send and read");
  await confirm("a new service");
  const secret = await page.getByRole("alert").locator("code").innerText();
  const list = () => fetch(`${url}/v1/notifications`, { headers: { authorization: `Bearer ${secret}` } });
  assert.equal((await list()).status, 200);
  await page.getByRole("row", { name: /Checkout.* acme\/live Send, read Active/ }).waitFor();
  await checkScreen(stage, "new-key");

  await open("audit");
  await sees("a new service");
  await open("api-keys");
  assert(!(await page.locator("body").innerText()).includes(secret));

  await page.reload();
  await choose("Tenant and environment", "acme/live");
  await page.waitForURL(/#acme\/live\/api-keys$/);
  await choose("Actions for Checkout", "Revoke");
  await hasFocus(page, dialog.getByLabel("Reason"));
  await confirm();
  await page.getByRole("row", { name: /Checkout.* Revoked/ }).waitFor();
}

async function settingsAreGrouped({ page, open, click }) {
  const linksOf = (name) => page.getByRole("navigation", { name }).getByRole("link").allInnerTexts();
  await open("general");
  assert.deepEqual(await linksOf("Settings groups"), ["Setup", "Access", "System"]);
  await click("Access");
  await page.getByRole("button", { name: "Create API key" }).first().waitFor();
  assert.deepEqual(await linksOf("Settings pages"), ["API keys", "Users", "Audit log"]);
}

async function themeIsRemembered({ page, choose, loaded }) {
  await choose("Account", "Dark theme");
  await page.reload();
  await loaded();
  assert.equal(await page.evaluate(() => getComputedStyle(document.documentElement).colorScheme), "dark");
  await choose("Account", "System theme");
}

async function phoneHasAMenu({ page, open, picture }) {
  const sections = page.getByRole("navigation", { name: "Sections" });
  await page.setViewportSize({ width: 390, height: 800 });
  await sections.waitFor({ state: "hidden" });
  await open("general");
  await page.getByRole("banner").getByText("live", { exact: true }).filter({ visible: true }).waitFor();
  await page.getByRole("button", { name: "Menu", exact: true }).click();
  await picture("phone-menu");
  await sections.getByRole("link", { name: "Providers" }).click();
  await page.getByRole("heading", { name: "Providers", level: 1 }).waitFor();
  await sections.waitFor({ state: "hidden" });
  await page.setViewportSize({ width: 1280, height: 800 });
}

async function viewerSeesOnlyWhatTheRoleAllows(stage) {
  const { page, open, sees, click } = stage;
  await switchToNewUser(stage, "vi", "viewer");
  await sees("You do not have access");
  await open("providers");
  await sees("Circuit open");
  assert.equal(await page.locator("main button:enabled:not([aria-haspopup])").count(), 0);
  await click("Recover ios");
  assert(await page.getByRole("menuitem", { name: "Retry now Operator role" }).isDisabled());
  await page.keyboard.press("Escape");
  await click("Recipients");
  await showsScreen(page, "Topics");
  await click("Settings");
  await showsScreen(page, "Nodes and store");
  await page.keyboard.press("Control+k");
  await page.getByRole("option", { name: "Sign out" }).waitFor();
  assert.equal(await page.getByRole("option", { name: /API key|Audit|Add user|Pause or stop/ }).count(), 0);
}

require("./stage.cjs")(async (stage) => {
  await linksOpenTheirScreens(stage);
  await keyboardReachesEverything(stage);
  await keysAreCreatedShownOnceAndRevoked(stage);
  await settingsAreGrouped(stage);
  await themeIsRemembered(stage);
  await phoneHasAMenu(stage);
  await viewerSeesOnlyWhatTheRoleAllows(stage);
});
