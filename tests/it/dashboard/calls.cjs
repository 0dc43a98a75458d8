// From `belfry serve` in an empty folder to the user's own code. The tests run the commands and calls that the page shows.
const assert = require("node:assert/strict");
const { execFile, execFileSync } = require("node:child_process");
const crypto = require("node:crypto");
const fs = require("node:fs");
const path = require("node:path");
const { promisify } = require("node:util");
const { chromium } = require("playwright-core");
const { checkScreen } = require("./page-checks.cjs");
const { PASSWORD, folder, gestures, said, start, until, useLocalBuild } = require("./stage.cjs");

const ADMIN = "ann@example.com";
const LANGUAGES = ["curl", "TypeScript", "Python"];
const MODULES = process.env.NODE_PATH;
const PYTHON = process.env.BELFRY_TEST_PYTHON ?? "python3";
const RECORD_ID = "order-42";
const APP = path.join(folder, "app");
const RECIPES = "examples/recipes";
/** Text that a shell, a template literal or a Python string could take for code. */
const AWKWARD_TEXT = `It's "$HOME" $(echo x) \`echo y\` \${z} {0} %s !! \\n \\ '\\'' å 😀 \u202e\u202c\nsecond line true null`;

const selectLanguage = (page, name) =>
  page.getByRole("group", { name: "Language" }).getByRole("button", { name }).click();
const shownCode = (page, name) => page.getByRole("group", { name }).locator("pre").textContent();

/** Runs the shown set-up commands. The SDKs' dependencies are those of the tests, so that no registry is needed. */
async function installSdks({ page }) {
  for (const name of ["openapi-fetch", "openapi-typescript-helpers"]) {
    fs.cpSync(`${MODULES}/${name}`, `${APP}/node_modules/${name}`, { recursive: true });
  }
  const env = {
    PATH: `${path.dirname(PYTHON)}:${process.env.PATH}`,
    HOME: folder,
    npm_config_offline: "true",
    PIP_TARGET: APP,
    PIP_NO_INDEX: "true",
    PIP_NO_DEPS: "true",
    // pip inverts these two: "false" turns isolation and compilation off.
    PIP_NO_BUILD_ISOLATION: "false",
    PIP_NO_COMPILE: "false",
  };
  for (const language of ["TypeScript", "Python"]) {
    await selectLanguage(page, language);
    await promisify(execFile)("bash", ["-euc", await shownCode(page, "Set-up commands")], { cwd: APP, env });
  }
  fs.symlinkSync(`${MODULES}/@types`, `${APP}/node_modules/@types`);
}

const typeScriptFiles = [];

/** Returns the command that runs `code`. */
function commandFor(language, code) {
  if (language === "curl") return ["bash", "-euc", code];
  if (language === "Python") return [PYTHON, "-W", "error::SyntaxWarning", "-c", code];
  const file = `${APP}/example${typeScriptFiles.length}.mts`;
  typeScriptFiles.push(file);
  fs.writeFileSync(file, code);
  return [process.execPath, file];
}

function assertTypeScriptCompiles() {
  const options = "--noEmit --strict --skipLibCheck --module nodenext --target es2022 --types node".split(" ");
  execFileSync(`${MODULES}/.bin/tsc`, ["--ignoreConfig", ...options, ...typeScriptFiles], { cwd: APP, stdio: "inherit" });
}

/** Runs the call that the page shows in one language, and returns what it prints. */
async function runShownCall({ page }, language, apiKey, edit = (code) => code) {
  await selectLanguage(page, language);
  const code = edit(await shownCode(page, "Example call"));
  assert(!code.includes("blf_"), "the code contains an API key");
  const [program, ...args] = commandFor(language, code);
  const env = { PATH: process.env.PATH, BELFRY_API_KEY: apiKey };
  return (await promisify(execFile)(program, args, { cwd: APP, env })).stdout;
}

/**
 * Runs the shown call in each language with one record id, as an application would, and returns the id that it gets. The
 * calls then share an idempotency key, so they get the same id only if their requests are the same.
 */
async function sendShownCall(stage, apiKey, languages = LANGUAGES) {
  const useOwnId = (code) => code.replace(/(record_?id ?= ?).*/i, `$1"${RECORD_ID}"`);
  const ids = new Set();
  for (const language of languages) {
    const output = await runShownCall(stage, language, apiKey, useOwnId);
    assert.doesNotMatch(output, /"status":\s*[45]\d\d/, language);
    ids.add(/\b(ntf|trg)_\w+/.exec(output)?.[0] ?? assert.fail(`${language} printed no id: ${output}`));
  }
  assert.equal(ids.size, 1);
  return [...ids][0];
}

const emailsTo = ({ api }, address, count) =>
  until(
    `${address} has ${count} emails`,
    async () => (await api("GET", `/v1/outbox?to=${address}`)).messages.length === count,
  );

/** Runs the call exactly as it is shown, and then again with another address. */
async function eachRunSends(stage, apiKey) {
  for (const [index, language] of LANGUAGES.entries()) {
    await runShownCall(stage, language, apiKey);
    await runShownCall(stage, language, apiKey, (code) => code.replace(ADMIN, "own@example.com"));
    await emailsTo(stage, "own@example.com", index + 1);
  }
}

const emailWithSubject = ({ api }, subject) =>
  until(`the outbox has "${subject}"`, async () => {
    const { messages } = await api("GET", "/v1/outbox");
    return messages.map(({ message }) => message).find((message) => message.subject === subject);
  });

async function publish({ api }, name, files) {
  const meta = 'description = "A test."\nchannels = ["email"]\nlocale = "en"\n';
  const { version } = await api("PUT", `/v1/templates/${name}`, {
    files: { "meta.toml": meta, "sample.json": "{}", ...files },
  });
  await api("POST", `/v1/templates/${name}/publish`, { version });
}

/** Returns the new key, as the set-up commands export it. */
async function createKey({ page, open, click, confirm, sees }, permissions, environment) {
  await open("api-keys");
  await click("Create API key");
  const dialog = page.locator("dialog[open]");
  await dialog.getByLabel("Name").fill("shop");
  await dialog.getByLabel("Environment").selectOption(environment);
  await dialog.getByLabel("Permissions").selectOption(permissions);
  await confirm("");
  await sees(`The key belongs to default/${environment}`);
  const setup = await shownCode(page, "Set-up commands");
  return /^export BELFRY_API_KEY='(blf_\w+)'$/m.exec(setup)[1];
}

async function checklistWaitsForTheFirstCall(stage) {
  const { page, open, click, sees } = stage;
  await sees("Send from your code: to do");
  await open("editor/welcome");
  await click("Send me a test");
  await page.locator("dialog[open]").getByRole("button", { name: "Send me a test" }).click();
  await until("the test is sent", async () => (await stage.api("GET", "/v1/outbox")).messages.length);

  const readKey = await createKey(stage, "read", "test");
  await installSdks(stage);
  for (const language of LANGUAGES) assert.match(await runShownCall(stage, language, readKey), /data["']?: ?\[\]/);
  const apiKey = await createKey(stage, "send", "live");
  await checkScreen(stage, "call-new-key");
  const keyCall = await page.getByRole("group", { name: "Example call" }).textContent();

  await open("overview");
  await sees("Create an API key: done");
  await sees("Send from your code: to do");
  await click("Show the call");
  // The language is remembered, and the secret is not.
  assert.equal(await page.getByRole("group", { name: "Example call" }).textContent(), keyCall);
  assert(!(await page.content()).includes(apiKey));
  await checkScreen(stage, "call-checklist");
  await sendShownCall(stage, apiKey, ["Python"]);
  await sees("Send from your code: done");
  assert.equal((await emailWithSubject(stage, "Hello from your code")).to[0].email, ADMIN);

  await createKey(stage, "send,read", "live");
  await sendShownCall(stage, apiKey, ["curl", "TypeScript"]);
  await eachRunSends(stage, apiKey);
  await click("Done");
  assert(!(await page.content()).includes("blf_"));
  return apiKey;
}

async function checklistAppliesWhatInitWrites({ page, api, open, click, sees }) {
  await open("overview");
  await click("Turn on");
  await sees("Turn on the in-app inbox: done");
  const apply = async (name) => {
    const button = page.getByRole("region", { name: "Get started" }).getByRole("button", { name });
    await button.click();
    await button.waitFor({ state: "detached" });
  };
  await apply("Prepare both");
  await apply("Add the cap");
  assert.equal(await page.getByText("Recommended settings").count(), 0);

  const { data } = await api("GET", "/v1/settings");
  const stored = Object.fromEntries(data.map(({ section, name, stored }) => [`${section}.${name}`, stored]));
  const cap = { per: "recipient", count: "notifications", channels: ["email", "sms"], limit: 5, window: "1h" };
  const expected = {
    "channels.inbox": { providers: ["bell"] },
    "environments.test": { inbox: true },
    "environments.staging": { outbox: true, inbox: true },
    "caps.per_recipient": { ...cap, on_limit: "defer" },
    "classes.receipt": {},
  };
  for (const name of ["transactional", "digest", "marketing"]) {
    expected[`classes.${name}`] = { caps: ["per_recipient"] };
  }
  for (const [name, values] of Object.entries(expected)) assert.deepEqual(stored[name], values, name);
}

async function templatesShowTheirCall(stage, apiKey) {
  const { open, click, sees } = stage;
  const showCall = async (name) => {
    await open(`editor/${name}`);
    await click("API call");
  };
  const sample = `{"text": ${JSON.stringify(AWKWARD_TEXT)}, "yes": true, "no": false, "nothing": null, "class_": -1.5,
    "it's a.key": [[], {}, [null]], "__proto__": {"from": 1}}`;
  await publish(stage, "awkward", {
    "sample.json": sample,
    "subject.txt": "For {{ belfry.recipient.name }} in team {{ belfry.recipient.attributes.team }}",
    "text.txt": "{{ text }}",
  });
  await showCall("awkward");
  await sendShownCall(stage, apiKey);
  assert.equal((await emailWithSubject(stage, "For Ann Lee in team 1")).text.trim(), AWKWARD_TEXT);
  await checkScreen(stage, "call-template");

  await publish(stage, "texted", {
    "meta.toml": 'description = "A text."\nchannels = ["sms"]\nlocale = "en"\nclass = "receipt"\n',
    "sms.txt": "Hello",
  });
  // A customised copy that names no class.
  await publish(stage, "security_alert", { "subject.txt": "New sign-in", "text.txt": "Was it you?" });
  for (const [name, className] of Object.entries({
    texted: "receipt",
    receipt: "receipt",
    login_code: "code",
    password_reset: "security",
    security_alert: "security",
    digest: "transactional",
    invitation: "transactional",
  })) {
    await showCall(name);
    const id = await sendShownCall(stage, apiKey, ["curl"]);
    assert.equal((await stage.api("GET", `/v1/notifications/${id}`)).class, className, name);
  }
  await showCall("unpublished");
  await sees("Publish this template to get the call");
}

async function workflowsShowTheirCall(stage, apiKey) {
  const { page, api, open, click } = stage;
  for (const name of fs.readdirSync(`${RECIPES}/templates`)) {
    const read = (file) => [file, fs.readFileSync(`${RECIPES}/templates/${name}/${file}`, "utf8")];
    await publish(stage, name, Object.fromEntries(fs.readdirSync(`${RECIPES}/templates/${name}`).map(read)));
  }
  for (const file of fs.readdirSync(`${RECIPES}/workflows`).filter((name) => name.endsWith(".json"))) {
    const name = path.basename(file, ".json");
    const text = fs.readFileSync(`${RECIPES}/workflows/${file}`, "utf8");
    const definition = JSON.parse(text);
    for (const [, category] of text.matchAll(/"category": "(\w+)"/g)) {
      await api("PUT", `/v1/categories/${category}`, { class: definition.class });
    }
    await api("PUT", `/v1/workflows/${name}`, definition);
    await open(`workflows/${name}`);
    await click("API call");
    const id = await sendShownCall(stage, apiKey, name === "comment" ? LANGUAGES : ["curl"]);
    // The run waits for its next step, and the shown cancel key stops it.
    const { runs } = await until(`${name} waits or fails`, async () => {
      const trigger = await api("GET", `/v1/triggers/${id}`);
      return (
        Object.entries(trigger.runs).some(([state, count]) => count && !/^(ready|running)$/.test(state)) && trigger
      );
    });
    assert(!runs.failed, name);
    await api("POST", `/v1/workflows/${name}/cancel`, { cancel_key: RECORD_ID });
    assert.equal((await api("GET", `/v1/triggers/${id}`)).state, "cancelled");
  }
  await checkScreen(stage, "call-workflow");
  await open("edit-workflow/comment");
  await click("API call");
  await page.getByRole("group", { name: "Example call" }).getByText("/v1/workflows/comment/trigger").waitFor();
}

async function firstBrandIsUsed(stage) {
  const { page, api, open, click, confirm, sees } = stage;
  const idField = page.locator("dialog[open]").getByLabel("Id");
  await open("brands");
  await click("New brand");
  assert.equal(await idField.inputValue(), "default");
  await idField.fill("acme");
  await page.keyboard.press("Enter");
  await page.getByLabel("Name", { exact: true }).fill("Acme");
  await page.getByLabel("Logo URL").fill("https://acme.example/logo.png");
  await click("Save brand");
  await confirm();
  await sees("All other messages have no brand");
  await checkScreen(stage, "brand-not-default");
  await click("Use for all messages");
  await confirm();
  await sees("This brand applies to every request that names no other");
  const request = { class: "transactional", to: { email: "bo@example.com" }, template: "welcome" };
  await api("POST", "/v1/notifications", request);
  assert.match((await emailWithSubject(stage, "Welcome to Acme")).html, /acme\.example\/logo\.png/);
}

async function reviewGreetsByNameAndExplainsImages(stage) {
  const { page, open, click, sees } = stage;
  await publish(stage, "news", {
    "subject.txt": "Hello {{ belfry.recipient.name|default('there') }}",
    "html.html": '<img alt="Logo" src="https://acme.example/a.png"><img src=//acme.example/b.png srcset="b.png 2x">',
    "text.txt": "News",
  });
  await open("new-broadcast");
  await page.getByLabel("Name", { exact: true }).fill("News");
  await page.getByLabel("Template", { exact: true }).selectOption("news");
  await click("Continue");
  const buffer = Buffer.from("email,name\ncy@example.com,Cy Young\n");
  await page.getByLabel("Audience file").setInputFiles({ name: "people.csv", mimeType: "text/csv", buffer });
  await sees("1 row read");
  await click("Continue");
  await sees("Load images");
  const images = page.frameLocator("iframe").locator("img");
  await until("both placeholders are shown", () =>
    images.evaluateAll((all) => all.filter(({ naturalWidth }) => naturalWidth).length === 2),
  );
  await checkScreen(stage, "broadcast-review-images");
  await sees("Hello Cy Young");
}

async function broadcastsLeaveOutExamplePeople({ page, api, click, sees }) {
  await api("PUT", "/v1/recipients/di", { email: "di@example.com" });
  await click(/^Back$/);
  await page.getByRole("radio", { name: "All recipients" }).check();
  await click("Continue");
  await sees("All recipients were selected.");
  assert.match(await page.getByText("All recipients were selected.").innerText(), /^1 recipient\./);
}

async function onlyRoutineWorkNeedsNoReason(stage) {
  const { page, api, open, click, confirm, sees } = stage;
  const { files } = await api("GET", "/v1/templates/news");
  await api("PUT", "/v1/templates/news", { files: { ...files, "text.txt": "More news" } });
  await open("editor/news");
  await click(/^Publish$/);
  await page.getByLabel("Reason (optional)").waitFor();
  await checkScreen(stage, "publish-without-reason");
  await confirm("");
  assert.equal((await api("GET", "/v1/templates/news")).files["text.txt"], "More news");
  await open("audit");
  await sees("no reason given");

  await open("users");
  await click("Add user");
  assert(await page.getByLabel("Reason").evaluate((input) => input.required));
  await click("Cancel");
}

async function anAdminWithoutAnAddressSendsTests(stage) {
  const { page, api, open, click, confirm, enter } = stage;
  const dialog = page.locator("dialog[open]");
  await open("users");
  await click("Add user");
  await dialog.getByLabel("Name").fill("Eve");
  await dialog.getByLabel("Role").selectOption("admin");
  await dialog.getByLabel("New password").fill(PASSWORD);
  await confirm();
  await stage.signOut();
  await page.getByLabel("Name").fill("Eve");
  await enter("Password", PASSWORD);
  await page.getByRole("button", { name: /Account: Eve/i }).waitFor();

  const steps = [{ name: "mail", send: { template: "news", channels: ["email"] } }];
  await api("PUT", "/v1/workflows/news", { class: "transactional", steps });
  for (const [index, screen] of ["editor/welcome", "templates/order_shipped/de", "edit-workflow/news"].entries()) {
    await open(screen);
    await click("Send me a test");
    await dialog.getByLabel("Your email address").waitFor();
    await stage.picture(`test-address-${index}`);
    await enter("Your email address", "eve@example.com");
    await dialog.waitFor({ state: "detached" });
    await emailsTo(stage, "eve@example.com", index + 1);
  }
}

function apiClient(url) {
  const key = fs.readFileSync(`${folder}/.belfry/api-key`, "utf8").trim();
  return async (method, route, body) => {
    const headers = {
      authorization: `Bearer ${key}`,
      "content-type": "application/json",
      "idempotency-key": crypto.randomUUID(),
    };
    const response = await fetch(url + route, { method, headers, body: JSON.stringify(body) });
    const text = await response.text();
    assert(response.ok, `${route}: ${text}`);
    return JSON.parse(text);
  };
}

async function main() {
  // On a terminal, where it prints the sign-in link.
  const serve = `exec env -u BELFRY_BOOTSTRAP_KEY setpriv --pdeathsig KILL ${process.argv[1]} serve --port 0`;
  const [link, url] = await said(start("script", "-qfec", serve, "/dev/null"), /(http:\S+)\/admin#first\S+(?=\s)/);
  const browser = await chromium.launch({
    executablePath: "/usr/bin/chromium-headless-shell",
    args: ["--no-sandbox", "--no-proxy-server", "--disable-site-isolation-trials"],
  });
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 } });
  context.setDefaultTimeout(120_000);
  await useLocalBuild(context);
  const page = await context.newPage();
  const errors = [];
  page.on("pageerror", (error) => errors.push(error));
  const stage = { ...gestures(page, url), page, api: apiClient(url) };
  try {
    await page.goto(link);
    await page.getByLabel("Name").fill(ADMIN);
    await stage.enter("Password", PASSWORD);
    const apiKey = await checklistWaitsForTheFirstCall(stage);
    await templatesShowTheirCall(stage, apiKey);
    await workflowsShowTheirCall(stage, apiKey);
    assertTypeScriptCompiles();
    await firstBrandIsUsed(stage);
    await reviewGreetsByNameAndExplainsImages(stage);
    await broadcastsLeaveOutExamplePeople(stage);
    await onlyRoutineWorkNeedsNoReason(stage);
    await anAdminWithoutAnAddressSendsTests(stage);
    await checklistAppliesWhatInitWrites(stage);
    assert.deepEqual(errors, []);
  } catch (error) {
    console.error(error, errors, await page.locator("main").innerText(), await page.locator("dialog").allInnerTexts());
    process.exitCode = 1;
  }
  await browser.close();
  process.exit();
}

void main();
