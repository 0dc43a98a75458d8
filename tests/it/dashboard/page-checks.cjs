// Checks and steps that the browser tests share.
const assert = require("node:assert/strict");

/** Runs in the page. Lets charts adapt to the window, and ends transitions, whose colours axe would otherwise see. */
async function finishRendering() {
  await document.fonts.ready;
  await new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)));
  for (const animation of document.getAnimations()) {
    if (Number.isFinite(animation.effect.getComputedTiming().endTime)) animation.finish();
  }
}

/** Checks that the screen passes axe and fits the window, in both themes and at a phone's width. */
async function checkScreen({ page, picture }, name) {
  await page.locator("[aria-busy]").first().waitFor({ state: "detached" });
  if (await page.evaluate(() => !window.axe)) await page.evaluate(require("axe-core").source);
  for (const [colorScheme, width] of [
    ["dark", 390],
    ["light", 1280],
  ]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 800 });
    await page.evaluate(finishRendering);
    await picture(`${name}-${colorScheme}-${width}`);
    assert(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name} overflows ${width}`);
    const { violations } = await page.evaluate(() => window.axe.run({ iframes: false, resultTypes: ["violations"] }));
    assert.deepEqual(
      violations.map(({ id, nodes }) => `${name}, ${colorScheme}: ${id}: ${nodes[0].html}`),
      [],
    );
  }
}

/** Returns a function that asserts that no alert has opened and no XSS string has become an element since this call. */
async function watchForInjection(page) {
  const alerts = [];
  page.on("dialog", (dialog) => alerts.push(dialog.dismiss()));
  await page.evaluate(() => {
    window.injected = 0;
    const count = () => (window.injected += document.querySelectorAll("[evil]").length);
    new MutationObserver(count).observe(document, { childList: true, subtree: true });
  });
  return async () => assert.deepEqual([alerts.length, await page.evaluate(() => window.injected)], [0, 0]);
}

/** The downloads so far whose URL contains `text`. */
const downloadsOf = async (page, text) =>
  (await page.evaluate(() => performance.getEntriesByType("resource").map(({ name }) => name))).filter((url) =>
    url.includes(text),
  );

async function signIn(page, name, password) {
  await page.getByLabel("Name").fill(name);
  await page.getByLabel("Password").fill(password);
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: "Account:" }).waitFor();
}

/** Adds a user as the admin, and signs in as that user. */
async function switchToNewUser({ page, open, click, confirm, signOut, PASSWORD }, name, role) {
  await open("users");
  await click("Add user");
  const dialog = page.locator("dialog[open]");
  await dialog.getByLabel("Name or email address").fill(name);
  await dialog.getByLabel("Role").selectOption(role);
  await dialog.getByLabel("New password").fill(PASSWORD);
  await confirm();
  await signOut();
  await signIn(page, name, PASSWORD);
}

const inBatches = (items, size) =>
  Array.from({ length: Math.ceil(items.length / size) }, (_, index) => items.slice(index * size, (index + 1) * size));

module.exports = { checkScreen, downloadsOf, inBatches, signIn, switchToNewUser, watchForInjection };
