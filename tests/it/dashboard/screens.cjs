// Opens every tab of every section, and checks it with axe in both themes and at a phone's width.
const assert = require("node:assert/strict");
const { checkScreen } = require("./page-checks.cjs");

const screensLinkedFrom = (navigation) =>
  navigation.getByRole("link").evaluateAll((links) => links.map((link) => link.hash.split("/")[2]));

/** Steps that fill a screen which is otherwise mostly empty, by screen. */
const PREPARATIONS = {
  codes: ({ enter, sees }) => enter("Recipient, phone", "cy").then(() => sees("Attempts left")),
  providers: ({ sees }) => sees(/belfry.toml, so it cannot be edited here/),
  queues: ({ sees }) => sees("[sinks.app]"),
  outbox: ({ page, sees }) =>
    page
      .locator("tbody button")
      .last()
      .click()
      .then(() => sees("Subject")),
};

async function visit(stage, screen) {
  await stage.open(screen);
  await PREPARATIONS[screen]?.(stage);
  assert.deepEqual(await stage.page.getByRole("alert").allInnerTexts(), [], screen);
  await checkScreen(stage, screen.split("/")[0]);
}

/** Settings that are locked, with a stored provider that this node cannot apply. */
async function visitLockedSettings(stage) {
  const { page, api, open, sees } = stage;
  const settings = await api("GET", "/v1/settings");
  const values = { kind: "smtp" };
  const problem = "providers.mail.url: is required";
  settings.data.push({
    section: "providers",
    name: "mail",
    values,
    stored: values,
    secrets: [],
    read_only_keys: {},
    problem,
  });
  await page.route("**/v1/settings", (route) => route.fulfill({ json: { ...settings, editable: false } }));
  for (const screen of ["general", "classes", "providers"]) {
    await open(screen);
    await sees("settings.editable = true");
    assert.equal(
      await page
        .locator("main")
        .getByRole("button", { name: /^(Add|Edit|Set|Delete)/ })
        .count(),
      0,
    );
  }
  await sees(problem);
  await checkScreen(stage, "providers-locked");
  await page.unroute("**/v1/settings");
}

require("./stage.cjs")(async (stage) => {
  const { page, twice, sees, click, open, find, signOut } = stage;
  const sections = await screensLinkedFrom(page.getByRole("navigation", { name: "Sections" }));
  assert.equal(sections.length, 8);
  for (const section of sections) {
    await visit(stage, section);
    const groups = await screensLinkedFrom(page.getByRole("navigation", { name: / groups$/ }));
    for (const first of groups.length ? groups : [section]) {
      if (first !== section) await visit(stage, first);
      const tabs = await screensLinkedFrom(page.getByRole("navigation", { name: / pages$/ }));
      for (const tab of tabs.slice(1)) await visit(stage, tab);
    }
  }

  await visitLockedSettings(stage);

  await find("order-1042");
  await sees("order_shipped");
  await checkScreen(stage, "find");
  await visit(stage, `notification/${twice}`);
  await click("Send again");
  await page.getByText("This may be a second copy").waitFor();
  await checkScreen(stage, "dialog");
  await page.keyboard.press("Escape");

  await open("templates/order_shipped/de");
  await checkScreen(stage, "samples");
  await click("Send me a test");
  await page.locator("dialog[open]").getByRole("button", { name: "Send me a test" }).click();
  await sees("ada@shop.test");
  await signOut();
  await checkScreen(stage, "sign-in");
});
