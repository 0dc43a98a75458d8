// Tests the book's language tabs. Arguments: the built site, and a folder for pictures.
const assert = require("node:assert/strict");
const { readFileSync } = require("node:fs");
const path = require("node:path");
const { chromium } = require("playwright-core");

const [site, pictures] = process.argv.slice(2);
const ORIGIN = "http://book.invalid";

const shownLanguages = (page) =>
  page.$$eval(".language-panel:not([hidden]) code", (blocks) => [
    ...new Set(blocks.map((block) => /language-(\w+)/.exec(block.className)[1].replace("console", "sh"))),
  ]);

async function aChoiceAppliesToEveryExampleAndPage(page) {
  await page.goto(`${ORIGIN}/stopping.html`);
  assert.deepEqual(await shownLanguages(page), ["sh"]);
  const button = page.getByRole("button", { name: "Python" }).last();
  await button.evaluate((element) => element.scrollIntoView({ block: "center" }));
  const before = await button.boundingBox();
  await button.click();
  assert.deepEqual(await shownLanguages(page), ["python"]);
  assert.ok(Math.abs((await button.boundingBox()).y - before.y) < 2, "the tab stays under the pointer");
  await page.screenshot({ path: path.join(pictures, "tabs.png") });

  await page.goto(`${ORIGIN}/workflows.html`);
  assert.deepEqual(await shownLanguages(page), ["python"]);
  await page.goto(`${ORIGIN}/go-and-java.html`);
  assert.deepEqual(await shownLanguages(page), ["go"], "a group without the language shows its first");
  await page.getByRole("button", { name: "Java", exact: true }).first().press("Enter");
  assert.deepEqual(await shownLanguages(page), ["java"]);
}

async function everyFirstStepHasAnHttpCall(page) {
  const summary = readFileSync(path.join(__dirname, "../../docs/SUMMARY.md"), "utf8");
  const section = summary.split("\n# Start here\n")[1].split("\n#")[0];
  // The examples of testing.md are the recipes' own test files. Its text names the HTTP calls.
  const names = [...section.matchAll(/\]\(([\w-]+)\.md\)/g)].map((link) => link[1]).filter((name) => name !== "testing");
  let groupCount = 0;
  for (const name of names) {
    await page.goto(`${ORIGIN}/${name}.html`);
    assert.equal(await page.locator("pre:not(.language-panel) > code:is(.language-typescript, .language-python)").count(), 0, name);
    for (const bar of await page.locator(".language-tabs").all()) {
      assert.deepEqual(await bar.getByRole("button").allTextContents(), ["HTTP", "TypeScript", "Python"], name);
      groupCount += 1;
    }
  }
  assert.ok(groupCount > 0);
}

async function theTabsFitOnAPhone(page) {
  await page.setViewportSize({ width: 360, height: 800 });
  await page.emulateMedia({ colorScheme: "dark" });
  await page.goto(`${ORIGIN}/sending.html#send-a-message`);
  assert.ok(await page.locator(".language-tabs").first().evaluate((bar) => bar.scrollWidth <= bar.clientWidth));
  await page.screenshot({ path: path.join(pictures, "phone.png") });
}

async function main() {
  const browser = await chromium.launch({ executablePath: "/usr/bin/chromium-headless-shell", args: ["--no-sandbox"] });
  try {
    for (const test of [aChoiceAppliesToEveryExampleAndPage, everyFirstStepHasAnHttpCall, theTabsFitOnAPhone]) {
      const page = await browser.newPage();
      const errors = [];
      page.on("pageerror", (error) => errors.push(error));
      // Every request is answered from the folder, so the browser connects to nothing.
      await page.route("**", (route) => route.fulfill({ path: path.join(site, new URL(route.request().url()).pathname) }));
      await test(page);
      assert.deepEqual(errors, []);
      console.log(`ok: ${test.name}`);
    }
  } finally {
    await browser.close();
  }
}

void main();
