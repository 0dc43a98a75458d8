// Runs `belfry serve` in an empty folder, as a new user does, and signs the first admin in.
const assert = require("node:assert/strict");
const fs = require("node:fs");
const { chromium } = require("playwright-core");
const { PASSWORD, folder, gestures, said, start, useLocalBuild } = require("./stage.cjs");

/** A browser window with cookies of its own. */
async function openWindow(browser, url, errors) {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 } });
  context.setDefaultTimeout(120_000);
  await useLocalBuild(context);
  const page = await context.newPage();
  page.on("pageerror", (error) => errors.push(error));
  const dialog = page.locator("dialog[open]");
  const button = (scope, name) => scope.getByRole("button", { name, exact: true });
  const field = (label) => dialog.getByLabel(label, { exact: true }).first();
  /** Presses a button of the open dialog, which then closes. */
  const submit = async (name = "Save") => {
    await button(dialog, name).click();
    await dialog.waitFor({ state: "detached" });
  };
  /** Saves the dialog, and expects the focus on a field that has an error. */
  const rejects = async (label, pattern) => {
    await button(dialog, "Save").click();
    const invalid = dialog.getByLabel(label, { exact: true }).and(page.locator("[aria-invalid=true]:focus"));
    assert.match(await page.locator(`#${await invalid.getAttribute("aria-describedby")}`).innerText(), pattern);
  };
  const card = (name) => page.getByRole("region", { name, exact: true });
  const entry = (name) => page.getByRole("group", { name, exact: true });
  return { ...gestures(page, url), page, url, dialog, button, field, submit, rejects, card, entry };
}

/** Calls `play` with the admin's window, and ends the process. Belfry asks no DNS server but those in `dnsServers`. */
async function runInEmptyFolder({ admin: adminName, dnsServers = [] }, play) {
  assert.deepEqual(fs.readdirSync(folder), []);
  const variables = `-u BELFRY_BOOTSTRAP_KEY 'BELFRY__SETTINGS__DNS_SERVERS=${JSON.stringify(dnsServers)}'`;
  // On a terminal, where it prints the sign-in link.
  const serve = `exec env ${variables} setpriv --pdeathsig KILL ${process.argv[1]} serve --port 0`;
  const [link, url] = await said(start("script", "-qfec", serve, "/dev/null"), /(http:\S+)\/admin#first\S+(?=\s)/);
  const browser = await chromium.launch({
    executablePath: "/usr/bin/chromium-headless-shell",
    args: ["--no-sandbox", "--no-proxy-server", "--disable-site-isolation-trials"],
  });
  const errors = [];
  const admin = await openWindow(browser, url, errors);
  try {
    await admin.page.goto(link);
    await admin.page.getByLabel("Name").fill(adminName);
    await admin.enter("Password", PASSWORD);
    await play(admin, () => openWindow(browser, url, errors));
    assert.deepEqual(errors, []);
  } catch (error) {
    const pages = browser.contexts().flatMap((context) => context.pages());
    console.error(error, errors, ...(await Promise.all(pages.map((page) => page.locator("body").innerText()))));
    process.exitCode = 1;
  }
  await browser.close();
  process.exit();
}

module.exports = { runInEmptyFolder };
