// Broadcasts, pauses and the overview. A broadcast under test waits at its canary or for a later day, never for a timer.
const assert = require("node:assert/strict");
const { checkScreen, signIn, switchToNewUser, watchForInjection } = require("./page-checks.cjs");
const XSS_STRINGS = require("./xss-strings.cjs");

const ORDER = require("../../../templates/order_shipped/sample.json");
const IN_TWO_DAYS = new Date(Date.now() + 2 * 86_400_000);

const csv = (name, rows) => ({ name, mimeType: "text/csv", buffer: Buffer.from(rows.join("\n")) });
const field = (page, label) => page.getByLabel(label, { exact: true });
const hasStatus = (page, status) => page.locator(".page-header").getByText(status, { exact: true }).waitFor();
const shownId = (page) => page.url().match(/brc_\w+/)[0];

const sentOf = async (api, id) => (await api("GET", `/v1/notifications?group=${id}&state=accepted&limit=100`)).data;

/** 45 good rows and a bad one, under headings that Belfry does not recognise. Returns the broadcast's id. */
async function uploadAndSendCanary(stage) {
  const { page, api, until, sees, click, open, act } = stage;
  await open("broadcasts");
  await sees("No broadcasts yet");
  await click("New broadcast");
  await field(page, "Name").fill("Spring shipment");
  await field(page, "Template").selectOption("order_shipped");
  await click("Advanced");
  await page.getByLabel("Data for all rows").fill("{");
  await sees("This is not a valid JSON object.");
  await page.getByLabel("Data for all rows").fill(JSON.stringify(ORDER));
  await field(page, "Trial size").fill("2");
  await checkScreen(stage, "broadcast-message");
  await click("Continue");

  const rows = Array.from({ length: 45 }, (_, index) => `c${index}@example.com,${7000 + index},Ann,secret`);
  const file = csv("customers.csv", ['Kontakt,Ordernummer,Name,"Notes, internal"', ...rows, "nobody,1,Bo,"]);
  await page.getByLabel("Audience file").setInputFiles(file);
  await sees("No column has a heading such as “email”");
  await field(page, "Heading of the address column").fill("Kontakt");
  await click("Apply and check");
  await sees("45 rows read, 1 row skipped");
  await page.getByRole("row", { name: /^Row 47 Kontakt must be an email address/ }).waitFor();
  await field(page, "Variable name for Ordernummer").fill("order");
  await field(page, "Read Notes, internal as").selectOption("ignore");
  await click("Apply and check");
  await sees("45 rows read");
  assert.equal(await page.getByRole("group", { name: "Columns" }).locator("tbody tr").count(), 4);
  await checkScreen(stage, "broadcast-audience");

  // Changing the canary replaces the draft, and keeps the file and its mapping.
  const replaced = shownId(page);
  await page.getByRole("link", { name: "Back" }).click();
  await field(page, "Trial size").fill("3");
  await click("Continue");
  await click("Apply and check");
  await sees("45 rows read");
  assert.equal((await api("GET", `/v1/broadcasts/${replaced}`)).state, "aborted");
  await click("Continue");

  await page.getByRole("region", { name: "Dry run" }).getByText("Of 45 rows").waitFor();
  await click("Row 3");
  await page.getByRole("region", { name: "Preview" }).getByText("7001").first().waitFor();
  await checkScreen(stage, "broadcast-review");
  const id = shownId(page);
  assert.deepEqual((await api("GET", `/v1/notifications?group=${id}`)).data, [], "a preview sends nothing");

  await act("Send a trial of 3");
  await hasStatus(page, "Trial sent");
  await until("the canary is out", async () => (await sentOf(api, id)).length === 3);
  await sees("c0@example.com");
  await checkScreen(stage, "broadcast-canary");
  return id;
}

async function pauseAndResume(stage, id) {
  const { page, api, until, sees, click, open, act, confirm } = stage;
  await open("pauses");
  await click("Stop Spring shipment");
  const dialog = page.locator("dialog[open]");
  await dialog.getByText("42 messages not sent yet").waitFor();
  await dialog.getByText("Unsent rows of Spring shipment").waitFor();
  await checkScreen(stage, "stop-dialog");
  assert(await dialog.getByRole("radio", { name: /^Pause/ }).isChecked());
  await confirm("wrong link");
  await page.getByRole("row", { name: /^Spring shipment .*42 messages .*wrong link ada/ }).waitFor();
  assert.doesNotMatch(await page.locator("main").innerText(), /brc_|user:/);
  await checkScreen(stage, "pauses-active");

  await open(`broadcast/${id}`);
  await sees("holds this broadcast's queued messages");
  await act("Send to the rest");
  await page.locator(".stat", { hasText: "Waiting 42" }).waitFor();
  await page.getByText("Ended", { exact: true }).waitFor();
  await hasStatus(page, "On hold");
  assert.equal((await sentOf(api, id)).length, 3, "the pause holds the rest");

  await open("pauses");
  await act("Resume");
  await sees("Nothing is paused");
  await until("all are sent", async () => (await sentOf(api, id)).length === 45);
  await open(`broadcast/${id}`);
  await hasStatus(page, "Finished");
  await open("audit");
  await page.getByRole("row", { name: /Paused broadcast Spring shipment POST \/v1\/pauses .*wrong link/ }).waitFor();
}

async function scheduleForTopicAndStop(stage) {
  const { page, api, sees, click, open, act } = stage;
  for (const name of ["bo", "cy"]) await api("PUT", `/v1/recipients/${name}`, { email: `${name}@example.com` });
  await api("POST", "/v1/topics/news/subscribers", { add: ["ann", "bo", "cy"] });
  await stage.publishEmail("news", { "subject.txt": "What is new", "text.txt": "Many things." });
  await open("new-broadcast");
  await field(page, "Name").fill("Product news");
  await field(page, "Template").selectOption("news");
  await field(page, "Send").selectOption("later");
  await field(page, "Date and time").fill(IN_TWO_DAYS.toISOString().slice(0, 16));
  await click("Continue");
  await page.getByRole("radio", { name: "A topic" }).check();
  await field(page, "Topic").fill("nobody-here");
  await click("Continue");
  await page.getByRole("alert").getByText("subscribers").waitFor();
  await field(page, "Topic").fill("news");
  await sees("3 subscribers.");
  await click("Continue");
  await sees("Of 3 rows");

  // A draft that has its audience reopens at the last step.
  await open("broadcasts");
  await click("Product news");
  await act("Schedule broadcast");
  await hasStatus(page, "Scheduled");
  await act(/^Pause$/);
  await hasStatus(page, "Paused");
  await act("Resume");
  await hasStatus(page, "Scheduled");
  await click("Stop…");
  await page.getByText("3 messages not sent yet").waitFor();
  await page.getByRole("radio", { name: /^Cancel permanently/ }).check();
  await stage.confirm("not this week");
  await sees("1 broadcast was cancelled");
  await hasStatus(page, "Cancelled");
}

async function pauseByNameAndSchedule(stage) {
  const { page, api, sees, click, open, act, confirm } = stage;
  await open("pauses");
  await click("New pause");
  await field(page, "Applies to").selectOption("class");
  await field(page, "Name").fill("digest");
  await field(page, "End the pause").selectOption("60");
  await page.getByText("0 messages not sent yet").waitFor();
  await checkScreen(stage, "new-pause");
  await confirm();
  const pause = (await api("GET", "/v1/pauses")).data.find(({ name }) => name === "digest");
  assert.deepEqual([pause.what, pause.tenant, pause.forced, !!pause.until], ["class", "default", false, true]);

  await open("schedules");
  await act(/^Pause$/);
  await sees("Resume");
  assert.equal((await api("GET", "/v1/schedules/monday")).state, "paused");
}

async function overview(stage) {
  const { url, page, until, sees, click, open } = stage;
  // Nodes save their counts every few seconds. 45 are the broadcast's, and 5 the shop's.
  await until("the sends are counted", async () => {
    const { templates } = await page.evaluate(async () => (await fetch("/admin/api/outcomes/24h")).json());
    const totals = templates.find(({ name }) => name === "order_shipped")?.totals;
    return totals && `${[totals.sent, totals.delivered, totals.bounced, totals.failed]}` === "50,1,1,1";
  });
  await open("overview/24h");
  await sees(/Sending is paused for .*the class digest/);
  await page.getByRole("img", { name: /^Chart: Messages\. Sent peaked at \d+/ }).waitFor();
  await page.getByRole("button", { name: "Template", exact: true }).click();
  await page.getByRole("row", { name: /^order_shipped 50 1 1 0 1 / }).waitFor();
  await checkScreen(stage, "overview-charts");
  await click("order_shipped");
  await sees("Showing only Template: order_shipped");
  await click("Show Messages as a table");
  const sent = await page.getByRole("group", { name: "Messages" }).locator("td:nth-child(2)").allInnerTexts();
  assert.equal(
    sent.reduce((total, count) => total + Number(count), 0),
    50,
  );
  assert.equal(await page.getByText("Get started").count(), 0);

  await page.goto(`${url}/admin#default/test/overview`);
  await sees("Send from your code: to do");
  await sees("Connect a provider: done");
  await checkScreen(stage, "overview-first-steps");
  await click("Dismiss the checklist");
  await page.getByText("Get started").waitFor({ state: "detached" });
}

/** Every XSS string is a column's heading. A few are in each other field, which markup.cjs fills in the lists. */
async function hostileText(stage) {
  const { page, api, sees, click, open, act, confirm } = stage;
  const assertNoInjection = await watchForInjection(page);
  const [name, subject, fileName, reference] = [21, 43, 65, 87].map((index) => XSS_STRINGS[index]);
  const headings = XSS_STRINGS.map((text, index) => `c${index} ${text}`);
  const quoted = headings.map((heading) => `"${heading.replaceAll('"', '""')}"`);
  const parts = { "subject.txt": "{{ title }}", "text.txt": "{{ words }}", "html.html": "{{ words }}" };
  await stage.publishEmail("hostile", { ...parts, "sample.json": '{"title": "Title", "words": "Words"}' });
  await open("new-broadcast");
  await field(page, "Name").fill(name);
  await field(page, "Template").selectOption("hostile");
  await stage.click("Advanced");
  await page.getByLabel("Data for all rows").fill(JSON.stringify({ title: subject, words: XSS_STRINGS.join("\n") }));
  await field(page, "Trial size").fill("1");
  await click("Continue");
  const rows = [["email", ...quoted].join(), "x@example.com", "y@example.com"];
  await page.getByLabel("Audience file").setInputFiles(csv(fileName, rows));
  await sees("2 rows read");
  const shown = await page.locator("main").textContent();
  assert.deepEqual(
    [name, fileName, ...headings].filter((text) => !shown.includes(text)),
    [],
  );
  await click("Continue");
  await sees(subject);
  await act("Send a trial of 1");
  await hasStatus(page, "Trial sent");

  await open("pauses");
  await click(`Stop ${name}`);
  await page.getByText(`Unsent rows of ${name}`).waitFor();
  await page.getByRole("radio", { name: /^Pause/ }).check();
  await confirm(reference);
  await page.getByRole("group", { name: "Active pauses" }).getByText(reference).waitFor();
  await api("POST", "/v1/pauses", { what: "group", name: subject });
  await open("overview");
  await sees("and 1 more");
  await open("broadcasts");
  await stage.choose(`Actions for ${name}`, "Cancel the rest");
  await confirm();
  await page.getByRole("row").filter({ hasText: name }).getByText("Cancelled").waitFor();
  await assertNoInjection();
}

/** The repeated row is on another page of the dry run, but near enough for the upload to keep it. */
async function reloadsADamagedFile(stage) {
  const { page, sees, click, open } = stage;
  await open("new-broadcast");
  await field(page, "Name").fill("Large");
  await field(page, "Template").selectOption("news");
  await click("Continue");
  const rows = Array.from({ length: 1030 }, (_, index) => `r${index}@example.com,Ann`);
  await page
    .getByLabel("Audience file")
    .setInputFiles(csv("large.csv", ["email,city", ...rows, rows[1020], '"a"b@example.com,']));
  await sees("1,031 rows read");
  await page.reload();
  await sees("The file looks damaged");
  await sees("Of 1,031 rows");
  assert(await page.getByRole("button", { name: "Start broadcast" }).isDisabled());
  await page.getByLabel("Start although the file looks damaged").check();
  await click("Start broadcast");
  await page.getByText("It goes to 1,030 recipients now.").waitFor();
  await page.keyboard.press("Escape");
}

async function operatorWritesPlainText(stage) {
  const { page, sees, click, open } = stage;
  await switchToNewUser(stage, "oz", "operator");
  await open("new-broadcast");
  await field(page, "Name").fill("Outage");
  await page.getByLabel("without a template").check();
  await field(page, "Subject").fill("We are back");
  await field(page, "Text").fill("Hi {{ name }}");
  await click("Continue");
  await sees("Remove the variables");
  await field(page, "Text").fill("Hi all");
  await click("Continue");
  await page.getByRole("radio", { name: "All recipients" }).check();
  await click("Continue");
  await page.getByRole("region", { name: "Preview" }).getByText("We are back").waitFor();
  await stage.signOut();
  await signIn(page, "ada@shop.test", stage.PASSWORD);
}

async function viewerCannotAct(stage) {
  const { page, sees, open } = stage;
  await open("broadcasts");
  await checkScreen(stage, "broadcast-list");
  await switchToNewUser(stage, "vic", "viewer");
  const usable = ":not(:disabled, [aria-haspopup])";
  for (const screen of ["broadcasts", "schedules", "pauses"]) {
    await open(screen);
    await page.locator("tbody tr").first().waitFor();
    assert.deepEqual(await page.locator(`main :is(table button, .page-header .button)${usable}`).allInnerTexts(), [], screen);
  }
  await open("broadcasts");
  await page.getByRole("button", { name: "Actions for" }).first().click();
  await page.getByRole("menuitem", { name: "Duplicate Product manager role", disabled: true }).waitFor();
  await page.keyboard.press("Escape");
  await open("new-broadcast");
  await sees("You do not have access");
}

require("./stage.cjs")(async (stage) => {
  await pauseAndResume(stage, await uploadAndSendCanary(stage));
  for (const part of [
    scheduleForTopicAndStop,
    pauseByNameAndSchedule,
    overview,
    hostileText,
    reloadsADamagedFile,
    operatorWritesPlainText,
    viewerCannotAct,
  ]) {
    await part(stage);
  }
});
