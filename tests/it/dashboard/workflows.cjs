// The workflow screens: workflows, triggers, runs and failed runs. No delay or batch window ends during the test.
const assert = require("node:assert/strict");
const { checkScreen, downloadsOf, inBatches, switchToNewUser, watchForInjection } = require("./page-checks.cjs");
const { editorGestures } = require("./workflow-gestures.cjs");
const XSS_STRINGS = require("./xss-strings.cjs");

// An email that only falls back to the outbox would count as missed.
const SETTINGS = ["email", "sms"].map((channel) => `channels.${channel}.providers = ["outbox"]`).join("\n");
const COMMENT = {
  description: "Tells a document's watchers of a comment, and by email if they have not read it.",
  class: "transactional",
  steps: [
    { name: "in_app", send: { channels: ["inbox"], template: "comment" } },
    { name: "unread", batch: { window: "1d", max_items: 2, key: "{{ data.title }}", drop_if: "steps.in_app.seen" } },
    { name: "mail", send: { channels: ["email"], template: "digest" } },
  ],
};
// Its second step fails for a recipient who has no `seats`.
const ONBOARDING = {
  description: "Welcomes a new user.",
  class: "transactional",
  steps: [
    { name: "once", throttle: { window: "7d" } },
    { name: "paying", stop_if: "(recipient.attributes.seats or 'unknown') > 4" },
    { name: "wait", delay: { duration: "3d", local_time: "09:00" } },
    { name: "welcome", send: { channels: ["email"], template: "welcome" } },
  ],
};

const trigger = async ({ api }, name, body) => (await api("POST", `/v1/workflows/${name}/trigger`, body)).id;

const comment = (stage, to) =>
  trigger(stage, "comment", { to, actor: "bob", data: { title: "Budget", author: "Bob", text: "Looks good" } });

/** Waits until a trigger has exactly these numbers of runs by state, and returns the runs by recipient. */
async function runsOf({ api, until }, id, counts) {
  await until(`${id} has ${JSON.stringify(counts)}`, async () => {
    const { state, runs } = await api("GET", `/v1/triggers/${id}`);
    return state !== "fanning_out" && Object.entries(counts).every(([name, count]) => runs[name] === count);
  });
  const { data } = await api("GET", `/v1/triggers/${id}/runs`);
  return Object.fromEntries(data.map((run) => [run.recipient, run]));
}

const step = (page, name) => page.getByRole("listitem", { name, exact: true });

async function drawsWorkflowWithLiveCounts(stage) {
  const { page, api, open, click, sees } = stage;
  await api("PUT", "/v1/workflows/comment", COMMENT);
  await api("PUT", "/v1/workflows/onboarding", ONBOARDING);
  await api("POST", "/v1/topics/doc-7/subscribers", { add: ["ann", "bob", "cat", "dan"] });
  await api("PUT", "/v1/recipients/dan/topics/doc-7/mute");
  assert.deepEqual(await downloadsOf(page, "/WorkflowScreens-"), []);
  await open("workflows");
  await sees(COMMENT.description);
  await checkScreen(stage, "workflows");
  await click("comment");
  await step(page, "unread").getByText("Collect for 1 day, up to 2 items").waitFor();
  await sees("No triggers are on record");

  const id = await comment(stage, { topics: ["doc-7", "doc-8"] });
  await step(page, "unread").getByText("2 waiting now").waitFor();
  await step(page, "in_app").getByText("2 accepted").waitFor();
  await sees("Left out: 1 excluded, 1 muted, 1 empty topic");
  await checkScreen(stage, "workflow");
  await page.getByRole("region", { name: "Triggers" }).getByRole("link").click();
  await page.getByRole("region", { name: "Progress" }).getByText("2 batched").waitFor();
  await sees(id);
  await checkScreen(stage, "trigger");
  assert.deepEqual(await downloadsOf(page, "/EditorScreens-"), []);
  return id;
}

async function linksRunsBatchesAndNotifications(stage, firstTrigger) {
  const { page, find, click, sees } = stage;
  const { ann } = await runsOf(stage, firstTrigger, { batched: 2 });
  const session = await page.context().newCDPSession(page);
  await session.send("Emulation.setTimezoneOverride", { timezoneId: "Asia/Tokyo" });
  await find(ann.id);
  const closesInTokyo = new Date(ann.waiting_until).toLocaleString("sv", { timeZone: "Asia/Tokyo" }).slice(0, 16);
  await sees(`unread waits in a batch that closes at ${closesInTokyo}`);
  await sees("mail has not started");
  await checkScreen(stage, "run");

  // A second item fills the batch.
  await runsOf(stage, await comment(stage, { recipients: ["ann"] }), { merged: 1 });
  await click("Open the batch");
  await sees("Continues a batch of 2 items");
  await click("Open the notification");
  await sees("ann@example.com");
  await click("comment, step mail");
  await click("Item 1");
  await sees("unread merged into a batch");
  await sees(ann.id);
  await click(firstTrigger);
  await sees("1 merged");
}

async function listsRecipientsRuns({ page, open, enter, click, sees }) {
  await open("recipients");
  await enter("Search recipients", "cat");
  await click(/^(cat|Open as a recipient id)$/);
  await click("Workflow runs");
  await page.getByRole("row", { name: /comment Batched unread waits in a batch/ }).waitFor();
  // The stage fails the test if this address appears in a URL.
  await open("recipients");
  await enter("Search recipients", "nobody@example.com");
  await click("Open as a recipient id");
  await click("Workflow runs");
  await sees("None are on record");
}

async function searchFindsSomeoneWhoOnlyHasAWaitingRun(stage) {
  const { page, api, find, sees } = stage;
  const steps = [{ name: "wait", delay: "3d" }, ONBOARDING.steps.at(-1)];
  await api("PUT", "/v1/workflows/trial", { class: "transactional", steps });
  const recipients = [{ id: "u-77", name: "Nora Quinn", email: "nora@example.com" }, "unstored-5"];
  await runsOf(stage, await trigger(stage, "trial", { to: { recipients } }), { waiting: 2 });
  for (const [text, person] of [
    ["nora@example.com", "Nora Quinn"],
    ["unstored-5", "unstored-5"],
    ["quinn", "Nora Quinn"],
  ]) {
    await find(text);
    await sees(`No notifications match “${text}”`);
    const runs = page.getByRole("region", { name: `Workflow runs of ${person}` });
    await runs.getByRole("row", { name: /trial Waiting wait waits until/ }).waitFor();
  }
  await checkScreen(stage, "find-people");
  await page.getByRole("link", { name: "Nora Quinn" }).click();
  await page.getByRole("heading", { name: "Nora Quinn", level: 1 }).waitFor();
}

async function figuresAddUp(stage) {
  const { page, api, open } = stage;
  const shows = (name, hasText) => step(page, name).locator("p", { hasText }).waitFor();
  await open("workflows/trial");
  await shows("wait", /^\s*2 runs:\s*2 waiting now\s*$/);

  const steps = [{ name: "mail", send: { channels: ["email"], template: "welcome" } }];
  await api("PUT", "/v1/workflows/hello", { class: "transactional", steps });
  await api("POST", "/v1/suppressions", { channel: "email", address: "h2@example.com" });
  const greet = (...ids) => {
    const recipients = ids.map((id) => ({ id, email: `${id}@example.com` }));
    return trigger(stage, "hello", { to: { recipients }, data: { name: "you" } });
  };
  await greet("h1", "h2");
  await open("workflows/hello");
  await shows("mail", /Email:\s*1 sent\s*1 suppressed/);
  const pause = await api("POST", "/v1/pauses", { what: "channel", name: "email" });
  await greet("h3");
  await shows("mail", /3 runs:\s*3 accepted/);
  await shows("mail", /Email:\s*1 sent\s*1 suppressed\s*1 waiting/);
  await checkScreen(stage, "step-figures");
  await open("workflows/hello?view=engagement");
  await page.getByRole("row", { name: /^mail 1 1 0 1 / }).waitFor();
  await checkScreen(stage, "step-figures-engagement");
  await api("DELETE", `/v1/pauses/${pause.id}`);
}

async function redrivesAndDiscards(stage) {
  const { page, api, open, find, act, sees } = stage;
  const id = await trigger(stage, "onboarding", { to: { recipients: ["eli", "fay", "gus"] } });
  const { eli, fay, gus } = await runsOf(stage, id, { failed: 3 });
  await open("overview");
  await sees("Workflow runs have failed");
  await open("workflows/onboarding");
  await step(page, "paying").getByRole("link", { name: "3 failed" }).click();
  await sees("paying failed at");
  await checkScreen(stage, "failed-runs");

  await api("PUT", "/v1/recipients/eli", { attributes: { seats: "1" } });
  const row = page.getByRole("row").filter({ has: page.getByRole("cell", { name: "eli", exact: true }) });
  await row.getByRole("button", { name: "Redrive" }).click();
  await stage.enter("Reason", "has a plan now");
  await page.locator("dialog[open]").waitFor({ state: "detached" });
  await row.waitFor({ state: "detached" });
  await find(eli.id);
  await sees("wait waits until");
  await find(fay.id);
  await act("Discard");
  await runsOf(stage, id, { waiting: 1, discarded: 1, failed: 1 });
  await open("audit");
  await sees("has a plan now");
  return gus;
}

async function cancelsRunsAndExplainsALateTrigger(stage) {
  const { page, api, open, find, click, choose, confirm, sees } = stage;
  const steps = [{ name: "wait", delay: "3d" }, ONBOARDING.steps.at(-1)];
  await api("PUT", "/v1/workflows/dunning", { class: "transactional", steps });
  const start = (sequence) =>
    trigger(stage, "dunning", { to: { recipients: ["ann", "cat"] }, cancel_key: "invoice-7", replace: true, sequence });
  const current = await start(2);
  await runsOf(stage, current, { waiting: 2 });
  await find(await start(1));
  await sees("This trigger arrived too late");
  await checkScreen(stage, "trigger-superseded");

  await open("workflows/dunning");
  await click("Cancel runs");
  await page.getByText("2 runs have not finished").waitFor();
  await checkScreen(stage, "workflow-cancel-runs");
  await page.getByLabel("Only if triggered since").fill("2999-01-01T00:00");
  await confirm();
  await page.getByText("Cancelled 0 triggers, 0 runs").first().waitFor();
  await click("Cancel runs");
  await confirm();
  await runsOf(stage, current, { cancelled: 2 });

  const last = await start(3);
  await runsOf(stage, last, { waiting: 2 });
  await open("edit-workflow/dunning");
  await choose("More actions", "Delete workflow");
  await page.getByText("2 runs have not finished").waitFor();
  await page.getByLabel("Also cancel its runs").check();
  await checkScreen(stage, "workflow-delete");
  await confirm();
  await runsOf(stage, last, { cancelled: 2 });
}

async function schedulesAndCancelsTriggers(stage) {
  const { page, api, open, click, confirm, sees } = stage;
  const dialog = page.locator("dialog[open]");
  const stateOf = async (id) => (await api("GET", `/v1/triggers/${id}`)).state;
  await api("PUT", "/v1/workflows/lesson", { class: "transactional", steps: [ONBOARDING.steps.at(-1)] });
  const localTime = new Date(Date.now() + 30 * 86_400_000).toISOString().slice(0, 16);
  await open("workflows/lesson");
  await click(/^Trigger$/);
  await dialog.getByLabel("Topics").fill("doc-7");
  await dialog.getByLabel("Start later").fill(localTime);
  await checkScreen(stage, "trigger-dialog");
  await confirm();
  const progress = page.getByRole("region", { name: "Progress" });
  await progress.getByText("Scheduled").waitFor();
  const start_at = await page.evaluate((time) => new Date(time).toISOString(), localTime);
  assert.equal(await progress.locator("time").getAttribute("datetime"), start_at);
  await checkScreen(stage, "trigger-scheduled");
  const first = page.url().match(/trg_\w+/)[0];

  const second = await trigger(stage, "lesson", { to: { topics: ["doc-7"] }, start_at, cancel_key: "lesson-2" });
  await open("workflows/lesson");
  await page.getByRole("row", { name: /Scheduled Starts/ }).nth(1).waitFor();
  await checkScreen(stage, "workflow-scheduled");
  await click("Cancel runs");
  await dialog.getByLabel("cancel key").fill("lesson-2");
  await confirm();
  await page.getByText("Cancelled 1 trigger.").waitFor();
  assert.deepEqual([await stateOf(first), await stateOf(second)], ["scheduled", "cancelled"]);
  await click("Cancel runs");
  await confirm();
  await page.getByText("Cancelled 1 trigger, 0 runs").waitFor();
  await open(`trigger/${first}`);
  await progress.getByText("Cancelled").waitFor();
  await sees("Scheduled for");

  await open("edit-workflow/lesson");
  const { press, messagesTo } = editorGestures(stage);
  await press("Play");
  await page.getByText(/^Trigger, with/).click();
  await page.getByLabel("Triggered at").fill("2030-01-07T09:00");
  await page.getByLabel("Start later").fill("2030-01-09T09:00");
  assert.deepEqual(await messagesTo("Ann"), ["After 2 days: welcome"]);
}

async function showsTopicNotifications({ page, api, open, click, find, sees }) {
  const content = { subject: "Archived", text: "Bob archived it." };
  const { id } = await api("POST", "/v1/topics/doc-7/notifications", { class: "transactional", content });
  await open("workflows");
  await click("Topic notifications");
  await step(page, "send").getByText("2 no address").waitFor();
  await find(id);
  await sees("2 runs, for at least one step");
  await page.getByRole("row", { name: /cat Completed No address/ }).waitFor();
  await find(`run_${"0".repeat(24)}`);
  await sees("has no such run");
}

async function overviewLeadsToThoseWhoWereMissed(stage) {
  const { page, api, open, click, until } = stage;
  await api("PUT", "/v1/workflows/lockdown", { class: "security", steps: [ONBOARDING.steps.at(-1)] });
  await api("POST", "/v1/suppressions", { channel: "email", address: "kai@example.com" });
  const recipients = [{ id: "ida", name: "Ida" }, ...["jon", "kai"].map((id) => ({ id, email: `${id}@example.com` }))];
  const id = await trigger(stage, "lockdown", { to: { recipients } });
  await until("one person is reached, and two misses are counted", async () => {
    const reached = await api("GET", `/v1/triggers/${id}/runs?reached=true`);
    const missed = await api("GET", "/v1/missed");
    return reached.data.length === 1 && missed.data.filter((group) => group.class === "security").length === 2;
  });
  const card = page.getByRole("group", { name: "Causes" });
  const linkTo = (name) => card.getByRole("row", { name: /security 1/ }).getByRole("link", { name });
  await open("overview");
  await click(/required messages did not arrive/);
  await card.waitFor();
  await checkScreen(stage, "overview-missed");
  await linkTo("Search").click();
  await page.getByRole("row", { name: /kai@example.com/ }).waitFor();
  assert.match(page.url(), /class=security&state=suppressed/);

  await open("overview");
  await click(/required messages did not arrive/);
  await linkTo("Latest trigger").click();
  const people = page.getByRole("group", { name: "People not reached" });
  await people.getByRole("row", { name: /ida Missed .*address/ }).waitFor();
  assert.deepEqual((await people.getByRole("link").allInnerTexts()).sort(), ["ida", "kai"]);
  await checkScreen(stage, "trigger-unreached");
  await click("All runs");
  await page.getByRole("row", { name: /jon Completed/ }).waitFor();
}

async function showsTheWarningOfAWrite(stage) {
  const { page, api, open, click } = stage;
  const steps = [{ name: "wait", delay: { until: "{{ data.due }}" } }, ONBOARDING.steps.at(-1)];
  await api("PUT", "/v1/workflows/due", { class: "transactional", steps });
  await open("workflows/due");
  await click(/^Trigger$/);
  const dialog = page.locator("dialog[open]");
  await dialog.getByLabel("Recipients").fill("ann");
  await dialog.getByLabel("Value of due").fill(new Date(Date.now() + 30 * 86_400_000).toISOString().slice(0, 10));
  await stage.confirm();
  // The warning outlasts the move to the trigger's page.
  await page.getByRole("heading", { name: /^Trigger of/ }).waitFor();
  const warning = page.getByRole("status").getByText(/Warning: .*local_time/);
  await warning.waitFor();
  await checkScreen(stage, "write-warning");
  await click("Dismiss the warnings");
  await warning.waitFor({ state: "detached" });
}

// Only an earlier release can store such a workflow, so the test adds the problem to the responses.
async function reportsInvalidExpressions(stage) {
  const { page, open, click, sees } = stage;
  const paths = /\/workflows(\/comment)?(\?|$)/;
  await page.route(paths, async (route) => {
    const json = await (await route.fetch()).json();
    (json.data?.[0] ?? json).problems = ["step `mail`: `if`: syntax error: unexpected `&`"];
    await route.fulfill({ json });
  });
  await open("workflows");
  await sees("has problems");
  await checkScreen(stage, "workflows-invalid");
  await click("comment");
  await sees("step mail: if: syntax error");
  await checkScreen(stage, "workflow-invalid");
  await page.unrouteAll({ behavior: "wait" });
}

async function hostileTextStaysText(stage) {
  const { page, api, open, find, act, until } = stage;
  const assertNothingInjected = await watchForInjection(page);
  const showsAll = (texts) =>
    until(`${texts[0]} and the others are shown`, async () => {
      const shown = await page.locator("main").textContent();
      return texts.every((text) => shown.includes(text));
    });
  const conditions = inBatches(XSS_STRINGS, 10).map(
    (batch) => `data.note | trim == ${JSON.stringify(batch.join(" "))}`,
  );
  const send = { template: "welcome" };
  const steps = conditions.map((condition, index) => ({ name: `s${index}`, if: condition, send }));
  for (const [index, batch] of inBatches(XSS_STRINGS, 5).entries()) {
    const definition = { class: "transactional", description: batch.join(" "), steps: steps.slice(0, index ? 1 : 20) };
    await api("PUT", `/v1/workflows/hostile${index}`, definition);
  }
  const data = { note: "", all: XSS_STRINGS };
  const id = await trigger(stage, "hostile0", { to: { recipients: ["ann"] }, data });
  const { ann } = await runsOf(stage, id, { completed: 1 });

  await open("workflows");
  await showsAll(XSS_STRINGS);
  await open("workflows/hostile0");
  await showsAll(conditions);
  await open("edit-workflow/hostile0?step=s0");
  await showsAll(conditions);
  await find(ann.id);
  await showsAll([ann.id, ...conditions]);
  await find(id);
  await act("Show the data");
  await showsAll([JSON.stringify(data, null, 2), conditions.at(-1)]);
  await assertNothingInjected();
}

async function viewerSeesNoNamesAndNoActions(stage, failedRun) {
  const { page, find, sees } = stage;
  await switchToNewUser(stage, "vic", "viewer");
  await find(failedRun.id);
  await sees(/onboarding, for \w+ Sample/);
  assert.deepEqual(await page.locator("main button:enabled").evaluateAll((all) => all.map((it) => it.ariaLabel)), ["Copy id"]);
  await find(failedRun.trigger);
  await page.getByRole("cell", { name: /^\w+ Sample$/ }).first().waitFor();
  await sees("Trigger of onboarding");
  assert.equal(await page.locator("main button:enabled").count(), 0);
}

require("./stage.cjs")(async (stage) => {
  await stage.page.evaluate(require("axe-core").source);
  const firstTrigger = await drawsWorkflowWithLiveCounts(stage);
  await linksRunsBatchesAndNotifications(stage, firstTrigger);
  await listsRecipientsRuns(stage);
  await searchFindsSomeoneWhoOnlyHasAWaitingRun(stage);
  await figuresAddUp(stage);
  const failedRun = await redrivesAndDiscards(stage);
  await cancelsRunsAndExplainsALateTrigger(stage);
  await schedulesAndCancelsTriggers(stage);
  await showsTopicNotifications(stage);
  await reportsInvalidExpressions(stage);
  await overviewLeadsToThoseWhoWereMissed(stage);
  await showsTheWarningOfAWrite(stage);
  await hostileTextStaysText(stage);
  await viewerSeesNoNamesAndNoActions(stage, failedRun);
}, SETTINGS);
