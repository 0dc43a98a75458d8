// The workflow editor: ready workflows, tests, moves, forms, two editors, history, and the round trip.
const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const generateDefinition = require("../../../dashboard/test/generate-definition.cjs");
const { checkScreen, switchToNewUser } = require("./page-checks.cjs");

async function readyWorkflowsPlay({ page, open, create, press, messagesTo, savedDraft, sees }) {
  for (const [name, starter, expected] of [
    ["summary", "Weekly summary", /^After [^,]*: mail$/],
    ["comment", "Comments and mentions", /^At once: in_app,After 10 minutes: mail$/],
    [
      "visit",
      "Appointment reminder",
      /^At once: notice,After [5-6] days[^,]*: day_reminder,After [6-7] days[^,]*: hour_reminder$/,
    ],
    ["unpaid", "Failed payment", /^At once: notice,(After [^,]*: week_reminder,)?After [5-6] days[^,]*: day_reminder$/],
    ["renewal", "Renewal reminder", /^[^,]*: reminder$/],
    ["incident", "Incident escalation", /^At once: status,At once: page,After 5 minutes: page_again$/],
    ["chat", "Chat messages", /^At once: mail$/],
    ["welcome", "Onboarding", /^At once: welcome,After [3-6] days[^,]*: reminder$/],
  ]) {
    await open("workflows");
    await create(name, starter);
    const { problems, warnings, definition } = await savedDraft(name);
    assert.deepEqual(
      warnings.filter(({ code }) => code !== "no_provider"),
      [],
    );
    assert(definition.category ?? definition.class === "security", name);
    assert.deepEqual([problems, definition.keep_messages], [[], false]);
    await press("Play");
    assert.match(
      (await messagesTo(["summary", "comment", "chat", "welcome"].includes(name) ? "Ben" : "Ann")).join(),
      expected,
    );
  }
  await sees("You are up and running");
  await sees("Ready to get started?");
  await page
    .frameLocator("iframe")
    .getByText(/^Hello \W?(Ann|Ben)/)
    .waitFor();
}

async function playsRequestsThatArriveOutOfOrder({ page, open, field, press, savedDraft, messagesTo, picture }) {
  await open("edit-workflow/visit");
  await field("Unsent messages of a cancelled run").selectOption("true");
  await picture("workflow-settings");
  assert.equal((await savedDraft("visit")).definition.keep_messages, true);
  await press("Play");
  await page.getByText(/^Trigger, with/).click();
  await page.getByLabel("Sequence").fill("5");
  const ann = page.getByRole("group", { name: "Ann", exact: true });
  await press("Add action");
  await ann.getByLabel("Action", { exact: true }).selectOption("cancel_all");
  await ann.getByLabel("Sequence").fill("4");
  assert.equal((await messagesTo("Ann")).length, 3);
  await picture("workflow-play-sequence");
  await ann.getByLabel("Sequence").fill("5");
  assert.deepEqual(await messagesTo("Ann"), ["At once: notice"]);
}

async function anEditorTestsTheDraft(stage) {
  const { page, api, dialog, open, press, sees, savedDraft, picture } = stage;
  async function submit(name, screen) {
    await press(name);
    await dialog.waitFor();
    await picture(screen);
    await dialog.getByRole("button", { name }).click();
    await dialog.waitFor({ state: "detached" });
  }
  const { definition, revision } = await savedDraft("welcome");
  definition.steps.push({ name: "later", delay: "1d" }, { ...definition.steps[0], name: "again" });
  const tested = await api("PUT", "/v1/workflows/welcome/draft", { definition, expected: revision });
  await switchToNewUser(stage, "eda@shop.test", "editor");
  await open("edit-workflow/welcome");
  await submit("Send me a test", "workflow-test");
  definition.steps[1].wait_for.event = "renamed_after_the_test";
  await api("PUT", "/v1/workflows/welcome/draft", { definition, expected: tested.revision });
  await page
    .getByRole("row", { name: /the tester Waiting activation/ })
    .getByRole("link")
    .click();
  await submit("Send event", "workflow-event");
  await sees("first_steps sent");
  await picture("workflow-test-run");
  await submit("Stop test", "workflow-test-stop");
  await sees(/^Cancelled$/);
}

async function movesRenamesAndUndoes({ page, open, press, rename, savedDraft }) {
  const inArm = (number) =>
    page
      .getByRole("group", { name: `Path ${number} of follow_up` })
      .getByRole("heading")
      .allInnerTexts();
  await open("edit-workflow/welcome?step=activation");
  const { definition } = await savedDraft("welcome");
  await rename("First project");
  assert.equal((await savedDraft("welcome")).definition.steps[2].branch[0].if, "steps.first_project.matched");
  await press("reminder");
  for (const key of ["Alt+ArrowUp", "Alt+ArrowUp"]) await page.keyboard.press(key);
  assert.deepEqual(await inArm(1), ["first_steps", "reminder"]);
  await page.getByRole("button", { name: "first_steps", exact: true }).hover();
  await page.mouse.down();
  const gap = await page.getByRole("button", { name: "Add a step before morning" }).boundingBox();
  await page.mouse.move(gap.x, gap.y, { steps: 4 });
  await page.mouse.move(gap.x + 4, gap.y + 8, { steps: 2 });
  await page.mouse.up();
  assert.deepEqual(await inArm(2), ["first_steps", "morning"]);
  await page.keyboard.press("Delete");
  assert.deepEqual(await inArm(2), ["morning"]);
  for (let edit = 0; edit < 5; edit++) await page.keyboard.press("Control+z");
  assert.deepEqual((await savedDraft("welcome")).definition, definition);
}

async function formsWriteTheirFields({ page, open, field, add, press, savedDraft, messagesTo, picture }) {
  await open("edit-workflow/summary?step=week");
  await press("Friday");
  await field("Time").fill("17:30");
  await field("Separately for each").pressSequentially("team.id");
  await field("Maximum items").fill("5000");
  await field("Maximum items").and(page.locator("[aria-invalid]")).waitFor();
  await picture("workflow-batch");
  await field("Maximum items").fill("");
  await add("before week", "Throttle");
  await field("Runs that may pass").fill("3");
  await field("Within: unit").selectOption("h");
  await add("before week", "Fetch data", "account");
  await field("Endpoint").fill("app");
  await field("Path").fill("/teams/{{ data.team.id }}");
  await field("If every attempt fails").selectOption("continue");
  await page.getByText("Requests will fail").waitFor();
  await picture("workflow-fetch");
  await add("before week", "Stop");
  await press("Add rule");
  await field("Field").pressSequentially("plan");
  await field("Value").pressSequentially("free");
  await picture("workflow-condition");
  await add("before week", "Delay");
  await field("Wait").selectOption("until");
  await field("Time").fill("due");
  await field("Continue").selectOption("before");
  await field("How long before: unit").selectOption("d");
  await field("Time of day").fill("09:00");
  await picture("workflow-delay");
  const { definition, problems } = await savedDraft("summary");
  assert.deepEqual(problems, []);
  assert.deepEqual(definition.steps.slice(0, -1), [
    { name: "throttle", throttle: { limit: 3, window: "1h" } },
    { name: "account", fetch: { endpoint: "app", url: "/teams/{{ data.team.id }}", on_error: "continue" } },
    { name: "stop", stop_if: 'steps.account.data.plan | default("") == "free"' },
    { name: "delay", delay: { until: "{{ data.due }}", before: "1d", local_time: "09:00" } },
    { name: "week", batch: { window: "30 17 * * mon,fri", key: "{{ data.team.id }}", drop_muted: true } },
  ]);
  await press("Play");
  assert.equal((await messagesTo("Ben")).length, 1);
  await page.getByLabel("Value of plan").fill("free");
  assert.deepEqual(await messagesTo("Ben"), []);
  await picture("workflow-play-stopped");

  // A rule about data that the answer lacks does not fail the run.
  await press("Edit");
  await press("stop");
  await field("Field").fill("usage.seats");
  await field("Comparison").selectOption("<");
  await field("Value").fill("5");
  await press("Play");
  assert.equal((await messagesTo("Ben")).length, 1);
  await page.getByLabel("Value of usage.seats").fill("4");
  assert.deepEqual(await messagesTo("Ben"), []);
}

async function mergesTwoEditorsAndRollsBack(stage) {
  const { page, api, open, field, press, confirm, sees, savedDraft, picture } = stage;
  const path = "/v1/workflows/comment";
  await open("edit-workflow/comment?step=unread");
  const { definition, revision } = await savedDraft("comment");
  const withBatch = (fields) =>
    JSON.parse(JSON.stringify(definition), (key, value) => (key === "batch" ? { ...value, ...fields } : value));
  await api("PUT", `${path}/draft`, { definition: withBatch({ window: "1h", max_items: 5 }), expected: revision });
  await field("Time since the first item").fill("20");
  await page.getByRole("radio", { name: "Keep mine" }).check();
  await checkScreen(stage, "workflow-conflict");
  await press("Merge with my edits");
  await press("Publish");
  await confirm();
  const first = await api("GET", path);
  assert.deepEqual(first.definition, withBatch({ window: "20m", max_items: 5 }));

  await api("PUT", path, { ...first.definition, zone: "Asia/Tokyo" });
  await field("Maximum items").fill("9");
  await press("Publish");
  await sees("published another version");
  await press("Merge with my edits");
  await press("Changes");
  await sees("Collect for 20 minutes, up to 5 items");
  await picture("workflow-changes");
  await press("Publish");
  await confirm();
  assert.deepEqual((await api("GET", path)).definition, {
    ...withBatch({ window: "20m", max_items: 9 }),
    zone: "Asia/Tokyo",
  });

  await press("History");
  await page
    .getByRole("row", { name: first.version.slice(0, 8) })
    .getByRole("button", { name: "Roll back" })
    .click();
  await confirm();
  await picture("workflow-history");
  assert.equal((await api("GET", path)).version, first.version);
}

async function keepsJsonThatCannotBeDrawn({ page, api, dialog, press, choose, sees, savedDraft, picture }) {
  await press("JSON");
  await picture("workflow-json");
  await page.getByLabel("Definition").fill('{"steps": 1');
  await sees("The draft keeps the last valid JSON");
  const { definition } = await api("GET", "/v1/workflows/comment");
  await api("PUT", "/v1/workflows/comment", { ...definition, zone: "Europe/Kyiv" });
  await press("Send me a test");
  await page.getByText("Fix the problems first.").waitFor();
  assert.equal(await page.getByLabel("Definition").innerText(), '{"steps": 1');
  await page.getByLabel("Definition").fill('{"steps": 1}');
  await press("Edit");
  await sees("This draft cannot be drawn");
  assert.deepEqual((await savedDraft("comment")).definition, { steps: 1 });
  await choose("More actions", "Discard draft");
  await dialog.getByRole("button", { name: "Discard draft" }).click();
  await sees("Collect for 20 minutes, up to 5 items");
}

async function marksMissingData({ dialog, press, picture }) {
  await press("Send me a test");
  await dialog.getByLabel("Value of title", { exact: true }).fill("");
  await dialog.getByRole("button", { name: "Send me a test" }).click();
  await dialog.getByText("The data needs a value for title.").waitFor();
  await dialog.getByPlaceholder("Required").waitFor();
  await picture("workflow-missing-data");
  await press("Cancel");
}

async function aFailedDeletionKeepsTheDraft({ page, api, dialog, field, choose, enter, confirm, savedDraft, open }) {
  await open("edit-workflow/comment?step=unread");
  await field("Maximum items").fill("7");
  const { revision } = await savedDraft("comment");
  await choose("More actions", "Delete workflow");
  await page.route("**/v1/workflows/comment", (route) => route.abort(), { times: 1 });
  await enter("Reason", "unused");
  await dialog.getByText("Belfry is not responding").waitFor();
  assert.equal((await savedDraft("comment")).revision, revision);
  await confirm();
  const { data, drafts } = await api("GET", "/v1/workflows");
  assert(![...data, ...drafts].some(({ name }) => name === "comment"));
}

async function recipesPublishAndRun({ page, api, dialog, open, create, press, confirm }) {
  await open("workflows");
  await create("mentions", "Comments and mentions");
  for (const [name, waitsAt] of [
    ["mentions", "unread"],
    ["visit", "day_before"],
    ["unpaid", "(week|day)_before"],
    ["renewal", "week_before"],
    ["incident", "backup_waits"],
  ]) {
    await open(`edit-workflow/${name}`);
    await press("Publish");
    await confirm();
    assert.deepEqual((await api("GET", `/v1/workflows/${name}`)).problems ?? [], []);
    await press("Send me a test");
    // The sample date is a week away, so the renewal's wait might already be over.
    if (name === "renewal")
      await dialog.getByLabel("Value of renews_on").fill(new Date(Date.now() + 30 * 86_400_000).toISOString());
    await dialog.getByRole("button", { name: "Send me a test" }).click();
    await page.getByRole("row", { name: new RegExp(`the tester \\w+.* ${waitsAt}`) }).waitFor();
  }
}

async function showingEveryFormChangesNothing({ page, api, open, field, savedDraft }) {
  const readExamples =
    "import glob, json, tomllib; print(json.dumps([tomllib.load(open(path, 'rb')) for folder in ['examples', 'examples/app/server'] for path in glob.glob(folder + '/workflows/*.toml')]))";
  const examples = JSON.parse(execFileSync("python3", ["-c", readExamples]));
  assert(examples.length >= 6);
  const generated = Array.from({ length: process.env.BELFRY_TEST_FULL ? 40 : 3 }, (_, seed) =>
    generateDefinition(seed),
  );
  for (const [index, definition] of [...examples, ...generated].entries()) {
    await api("PUT", `/v1/workflows/trip${index}/draft`, { definition, expected: null });
    await open(`edit-workflow/trip${index}`);
    await page.locator(".node h3 button").evaluateAll(async (buttons) => {
      for (const button of buttons.reverse()) {
        button.click();
        await new Promise(requestAnimationFrame);
      }
    });
    await field("Description").fill("Edited");
    await page.keyboard.press("Control+s");
    assert.deepEqual((await savedDraft(`trip${index}`)).definition, { ...definition, description: "Edited" });
  }
}

/** authoring.cjs runs this on its node. */
module.exports = async function checkEditor(stage) {
  await readyWorkflowsPlay(stage);
  await playsRequestsThatArriveOutOfOrder(stage);
  await movesRenamesAndUndoes(stage);
  await formsWriteTheirFields(stage);
  await mergesTwoEditorsAndRollsBack(stage);
  await keepsJsonThatCannotBeDrawn(stage);
  await marksMissingData(stage);
  await aFailedDeletionKeepsTheDraft(stage);
  await recipesPublishAndRun(stage);
  await showingEveryFormChangesNothing(stage);
  await anEditorTestsTheDraft(stage);
};
