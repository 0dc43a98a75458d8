// Categories, workspaces and people: an admin sets them up, and support staff help people.
const assert = require("node:assert/strict");
const { checkScreen, signIn, switchToNewUser, watchForInjection } = require("./page-checks.cjs");

const ID = "auth0|64f/x+y=";
const IN_PATH = encodeURIComponent(ID);
const MARKUP = "<i evil>Kommentare</i>";

const rowOf = ({ page }, name) => page.getByRole("row", { name });
const dialogOf = ({ page }) => page.locator("dialog[open]");
const press = (scope, name) => scope.getByRole("button", { name, exact: true }).click();
const field = (scope, label) => scope.getByLabel(label, { exact: true });

async function editsCategories(stage) {
  const { page, api, open, click, enter, confirm } = stage;
  const dialog = dialogOf(stage);
  const refuses = async (input) => {
    await enter("Reason", "a launch");
    await input.and(page.locator("[aria-invalid]:focus")).waitFor();
  };
  await api("PUT", "/v1/categories/mentions", {
    class: "marketing",
    titles: { en: "Mentions" },
    defaults: { apns: false },
  });
  await open("categories");
  await click("New category");
  await field(dialog, "Name").fill("mentions");
  await field(dialog, "Class").selectOption("marketing");
  await field(dialog, "Title").fill("Comments");
  await refuses(field(dialog, "Name"));
  await field(dialog, "Name").fill("comments");
  await press(dialog, "Add a language");
  await field(dialog, "Language").last().fill("de");
  await field(dialog, "Title").last().fill("a".repeat(101));
  await field(dialog, "SMS").selectOption("off");
  for (const frequency of ["Daily", "Weekly", "Instant"]) await field(dialog, frequency).check();
  await field(dialog, "Default frequency").selectOption("instant");
  await refuses(field(dialog, "Title").last());
  await checkScreen(stage, "category-dialog");
  await field(dialog, "Title").last().fill(MARKUP);
  await field(dialog, "Name").fill("receipt");
  await refuses(field(dialog, "Name"));
  await field(dialog, "Name").fill("comments");
  await confirm();
  assert.deepEqual(await api("GET", "/v1/categories/comments"), {
    name: "comments",
    class: "marketing",
    titles: { en: "Comments", de: MARKUP },
    defaults: { sms: false },
    frequencies: ["instant", "daily", "weekly"],
  });

  await press(rowOf(stage, /^Mentions/), "Edit");
  await field(dialog, "Email").selectOption("on");
  await confirm();
  assert.deepEqual((await api("GET", "/v1/categories/mentions")).defaults, { apns: false, email: true });
  await rowOf(stage, /^Mentions.* Email on Push mixed/).waitFor();
  await stage.picture("category-list");
  await press(rowOf(stage, /^Mentions/), "Edit");
  await api("PUT", "/v1/categories/mentions", { class: "marketing", titles: { en: MARKUP } });
  await enter("Reason", "too late");
  await dialog.getByText("someone else changed").waitFor();
  await press(dialog, "Cancel");
  await press(rowOf(stage, MARKUP), "Delete");
  await confirm();
  await assert.rejects(api("GET", "/v1/categories/mentions"), /not_found/);
}

async function makesABrandAWorkspace(stage) {
  const { page, api, open, act, choose } = stage;
  const values = { name: "Acme", footer: "1 Main St", data: { plan: "pro" } };
  await api("PUT", "/v1/brands/acme", values);
  await open("brands/acme");
  await field(page, "This brand is a workspace").check();
  await field(page, "Chat").selectOption("off");
  await choose("Add defaults", "comments");
  const comments = page.getByRole("group", { name: "Defaults for comments" });
  await field(comments, "Inbox").selectOption("on");
  await field(comments, "Frequency").selectOption("daily");
  await act("Save brand");
  await checkScreen(stage, "workspace");
  await field(page, "Name").fill("Acme Inc");
  await act("Save brand");
  const { name, footer, data, workspace, defaults } = await api("GET", "/v1/brands/acme");
  assert.deepEqual({ name, footer, data, workspace }, { ...values, name: "Acme Inc", workspace: true });
  assert.deepEqual(defaults, {
    every: { chat: false },
    categories: { comments: { inbox: true } },
    frequency: { comments: "daily" },
  });
}

async function connectsSlack(stage) {
  const { page, api, click, confirm, act, sees, picture } = stage;
  await click("Add a bot token");
  await field(dialogOf(stage), "Bot token").fill("xoxb-acme");
  await confirm();
  await page.getByRole("region", { name: "Slack connection" }).getByText(MARKUP).scrollIntoViewIfNeeded();
  await picture("brand-slack");
  await act("Disconnect Slack");
  await sees("Not connected.");
  await assert.rejects(api("GET", "/v1/brands/acme/connections/slack"), /not_found/);
}

async function previewsWithPeople({ page, api, open, sees, picture }) {
  const files = {
    "meta.toml": 'description = "A note"\nlocale = "en"\nchannels = ["sms"]',
    "sample.json": "{}",
    "sms.txt": "{{ belfry.actor.name }} wrote to {{ belfry.recipient.name }}",
  };
  await api("PUT", "/v1/templates/wrote", { files });
  await open("editor/wrote");
  await press(page, "Source");
  await press(page, "People");
  const { recipient, actors } = JSON.parse(await field(page, "Sample people").innerText());
  await sees(`${actors.at(-1).name} wrote to ${recipient.name}`);
  await field(page, "Sample people").fill(
    JSON.stringify({ recipient: { id: ID, name: "Mia" }, actor: { id: "bo", name: "Bo" } }),
  );
  await sees("Bo wrote to Mia");
  await picture("sample-people");
  await field(page, "Sample people").fill("[1]");
  await sees("The sample people are ignored");
}

async function followsTwoBatches(stage) {
  const { page, api, open, click, sees, picture } = stage;
  const steps = [
    { name: "burst", batch: { window: "1h", max_items: 2 } },
    { name: "in_app", send: { channels: ["inbox"], template: "digest" } },
    { name: "chosen", batch: { windows: { daily: "1d", weekly: "0 8 * * mon" }, drop_muted: true } },
    { name: "mail", send: { channels: ["email"], template: "digest" } },
  ];
  await api("PUT", "/v1/workflows/comment", { category: "comments", steps });
  const recipients = [{ id: ID, name: "Mia Berg", email: "mia@example.com" }];
  const trigger = (title) =>
    api("POST", "/v1/workflows/comment/trigger", { to: { recipients }, brand: "acme", data: { title } });
  const { id } = await trigger("Budget");
  await trigger("Roadmap");
  await open("workflows/comment");
  for (const text of ["Category comments", "drop the items of muted topics", "Daily: for 1 day"]) await sees(text);
  await picture("two-batches");
  await open(`trigger/${id}`);
  await rowOf(stage, /Merged burst/)
    .getByRole("link")
    .click();
  await click("Open the batch");
  await sees("Continues a batch of 2 items");
  await page.getByRole("link", { name: "Open the notification" }).waitFor();
  await picture("two-batches-run");
  await click("Follow item 2");
  await sees("waits in a batch");
}

async function draftsABroadcastInACategory({ page, open }) {
  await open("new-broadcast");
  await field(page, "Name").fill("Digest");
  await field(page, "Template").selectOption("welcome");
  await page.getByRole("button", { name: "Advanced" }).click();
  await field(page, "Class").selectOption("receipt");
  await field(page, "Category").selectOption("comments");
  const [response] = await Promise.all([page.waitForResponse("**/v1/broadcasts"), field(page, "Name").press("Enter")]);
  assert.equal(response.request().postDataJSON().notification.category, "comments");
  assert.equal((await response.json()).class, "marketing");
}

async function pagesThroughRecipients(stage) {
  const { page, api, open, click } = stage;
  const recipients = Array.from({ length: 60 }, (_, index) => ({
    id: `okta|${100 + index}/+=`,
    name: `${MARKUP} ${index}`,
  }));
  await api("POST", "/v1/recipients", { recipients });
  await open("recipients");
  await click("Load more");
  await click(`${MARKUP} 59`);
  await page.getByRole("heading", { name: `${MARKUP} 59` }).waitFor();
}

async function searchesByName(stage) {
  const { page, api, open, enter, sees } = stage;
  await api("PUT", "/v1/recipients/u7", { name: "Åsa Lindqvist", email: "u7@example.com" });
  await open("recipients");
  for (const query of ["LINDQ", "åsa lind"]) {
    await enter("Search recipients", "Lindgren");
    await sees("No recipient matches “Lindgren”");
    await enter("Search recipients", query);
    await rowOf(stage, "Åsa Lindqvist").waitFor();
    assert.equal(await page.locator("tbody tr").count(), 1);
  }
  assert.doesNotMatch(page.url(), /lind/i);
}

async function filtersActivity(stage) {
  const { page, send, open, choose, click, picture } = stage;
  const mail = { to: { email: "lu@example.com" }, content: { subject: "Hi", text: "Hi" } };
  await send({ ...mail, category: "comments", reference: "no-brand" });
  await send({ ...mail, class: "receipt", brand: "acme", reference: "no-category" });
  await open("activity");
  await rowOf(stage, "no-category").waitFor();
  await choose("Category", "comments");
  await rowOf(stage, "no-brand").waitFor();
  assert.equal(await rowOf(stage, "no-category").count(), 0);
  await choose("Brand", "acme");
  await rowOf(stage, ID).waitFor();
  assert.equal(await page.locator("tbody tr").count(), 1);
  await picture("activity-filters");
  await click("Mia Berg");
  const request = page.getByRole("region", { name: "Request" });
  for (const name of ["comments", "acme"]) await request.getByRole("link", { name }).waitFor();
  await page.getByRole("dialog").getByRole("link", { name: "Mia Berg" }).click();
  await page.getByRole("heading", { name: "Mia Berg" }).waitFor();
}

async function changesPreferences(stage) {
  const { page, api, open, enter, click, choose, act, confirm, sees } = stage;
  await api("POST", "/v1/suppressions", {
    channel: "email",
    address: "mia@example.com",
    kind: "unsubscribe",
    category: "marketing",
    brand: "acme",
  });
  await api("PUT", "/v1/topics/issue-7", { title: MARKUP, brand: "acme" });
  await api("POST", "/v1/topics/issue-7/subscribers", { add: [ID] });
  await api("PUT", `/v1/recipients/${IN_PATH}/destinations/team`, { brand: "acme", slack: { channel: "C10000001" } });
  // Only Discord can report a webhook as deleted, so the test adds one to the response.
  await stage.page.route("**/admin/api/recipient", async (route) => {
    const json = await (await route.fetch()).json();
    json.destinations?.push({ id: "guild", channel: "chat", address: "https://discord.com/…", gone: true });
    await route.fulfill({ json });
  });
  await open("recipients");
  await enter("Search recipients", "berg");
  await click("Mia Berg");
  await rowOf(stage, /Unsubscribe: marketing .* acme/).waitFor();
  await click("Topics (1)");
  await rowOf(stage, `${MARKUP} issue-7 in acme`).waitFor();
  await click("Destinations (2)");
  await rowOf(stage, "team Chat slack:C10000001 acme").waitFor();
  await rowOf(stage, /^guild .*The webhook was deleted/).waitFor();
  await stage.picture("destinations");
  await stage.page.unrouteAll({ behavior: "wait" });
  await click("Preferences");
  await rowOf(stage, /^Comments.* Email on .*Instant/).waitFor();
  await choose("Workspace", "Acme Inc");
  await press(rowOf(stage, /^Comments.* Email off .* Unsubscribe in acme.* Daily/), "Resubscribe");
  await confirm("ticket 1");
  await rowOf(stage, /^Comments Email acme sam/).waitFor();
  await press(rowOf(stage, /^Comments.* Email on/), "Change");
  await field(dialogOf(stage), "Inbox").selectOption("off");
  await field(dialogOf(stage), "Frequency").selectOption("weekly");
  await confirm("ticket 2");
  await act("Set quiet hours");
  await sees("22:00 to 07:00");
  await checkScreen(stage, "preferences");
  await act("Remove quiet hours");
  await sees("None of their own");
  const quiet_hours = { start: "21:00", end: "06:00", time_zone: "Asia/Tokyo" };
  await api("PATCH", `/v1/preferences/${IN_PATH}`, { quiet_hours });
  await act("Set quiet hours");
  await act("Remove quiet hours");
  await sees("21:00 to 06:00");
  await act("Set quiet hours");
  assert.deepEqual((await api("GET", `/v1/preferences/${IN_PATH}?brand=acme`)).quiet_hours, quiet_hours);
  const { categories, frequency } = await api("GET", `/v1/preferences/${IN_PATH}?brand=acme`);
  assert.deepEqual([categories, frequency], [{ comments: { inbox: false } }, { comments: "weekly" }]);
  assert.deepEqual((await api("GET", `/v1/preferences/${IN_PATH}`)).categories, {});
  assert.doesNotMatch(page.url(), /auth0/);
}

async function broadcastToFile({ url, api, KEY }, notification, rows) {
  const { id } = await api("POST", "/v1/broadcasts", { name: "Autumn sale", notification });
  const headers = { authorization: `Bearer ${KEY}`, "content-type": "text/csv" };
  const upload = await fetch(`${url}/v1/broadcasts/${id}/audience`, { method: "PUT", headers, body: rows.join("\n") });
  assert(upload.ok, await upload.text());
  await api("POST", `/v1/broadcasts/${id}/start`);
}

const outboxOf = async ({ api }, address) => (await api("GET", `/v1/outbox?to=${address}`)).messages;

async function stopsMarketingButNotLoginCodes(stage) {
  const { api, send, until, open, enter, click, confirm } = stage;
  const dialog = dialogOf(stage);
  const email = "noa@example.com";
  const offer = { class: "marketing", content: { subject: "Autumn sale", text: "Half price." } };
  await api("PUT", "/v1/recipients/noa", { name: "Noa Falk", email });
  await open("recipients");
  await enter("Search recipients", "falk");
  await click("Noa Falk");
  await click("Preferences");
  await press(rowOf(stage, /^News and offers/), "Change");
  await field(dialog, "Channels apply to").selectOption("row");
  await field(dialog, "Email").selectOption("off");
  await confirm("ticket 3");
  await rowOf(stage, /^News and offers.* Email set to off for this row only/).waitFor();
  await rowOf(stage, /^Comments.* Email on/).waitFor();
  await press(rowOf(stage, /^News and offers/), "Change");
  assert.equal(await field(dialog, "Channels apply to").inputValue(), "row");
  await field(dialog, "Channels apply to").selectOption("class");
  await stage.picture("preference-scope");
  await confirm("ticket 3");
  await rowOf(stage, /^News and offers.* Email set to off for the class and its categories/).waitFor();
  await rowOf(stage, /^Comments.* Email off/).waitFor();
  await stage.picture("preference-stored");

  await send({ ...offer, category: "comments", to: { email }, reference: "by-address" });
  await broadcastToFile(stage, offer, ["email", email, "oli@example.com"]);
  await until("the other row is sent", async () => (await outboxOf(stage, "oli@example.com")).length);
  await click("History");
  await rowOf(stage, "by-address").filter({ hasText: "Suppressed" }).waitFor();
  await rowOf(stage, "Suppressed").nth(1).waitFor();

  await stage.choose("More actions", "Stop email to this address");
  await dialog.getByText(/Email to n…@example.com will stop. Still sent: .*codes/i).waitFor();
  await checkScreen(stage, "stop-email");
  await confirm("ticket 4");
  await rowOf(stage, /n…@example.com Unsubscribe/).waitFor();
  await api("POST", "/v1/codes", { recipient: "noa", purpose: "login", channels: ["email"] });
  await until("the code is sent", async () => (await outboxOf(stage, email)).length);
  const [message, ...others] = await outboxOf(stage, email);
  assert.match(JSON.stringify(message), /\d{6} is your sign-in code/);
  assert.deepEqual(others, []);
  await rowOf(stage, "One-time code").waitFor();
  await stage.picture("history-by-address");
}

async function stopsEmailToAnUnknownAddress(stage) {
  const { page, api, send, open, enter, click, sees } = stage;
  const email = "pia@example.com";
  await open("recipients");
  await enter("Search recipients", email);
  await click("Open as a recipient id");
  await click("Preferences");
  await sees("This address has no preferences");
  assert.equal(await page.getByRole("button", { name: /^(Change|Set quiet hours)$/ }).count(), 0);
  await stage.choose("More actions", "Stop email to this address");
  await stage.confirm("ticket 5");
  await rowOf(stage, /p…@example.com Unsubscribe/).waitFor();
  await stage.picture("unknown-address");
  const id = await send({ class: "marketing", to: { email }, content: { subject: "Sale", text: "Sale" } });
  assert.equal((await api("GET", `/v1/notifications/${id}`)).state, "suppressed");

  await open("suppressions");
  await enter("Whole email address", email);
  await click("Stop email to this address");
  await dialogOf(stage).getByText("is already stopped").waitFor();
  await press(dialogOf(stage), "Cancel");
  assert(await page.getByRole("button", { name: "Add suppression" }).isDisabled());
}

async function addsASuppression(stage) {
  const { api, open, click, confirm } = stage;
  const dialog = dialogOf(stage);
  await open("suppressions");
  await click("Add suppression");
  await field(dialog, "Address").fill("quinn@example.com");
  await field(dialog, "Category (optional)").fill("comments");
  await stage.picture("add-suppression");
  await confirm("ticket 6");
  await rowOf(stage, /q…@example.com Unsubscribe: comments/).waitFor();
  const { data } = await api("POST", "/v1/suppressions/check", { channel: "email", address: "quinn@example.com" });
  assert.equal(data.length, 1);
}

/** With a mock Slack, which accepts any token. */
async function settings(listening) {
  const slack = require("node:http").createServer((_, response) => {
    response.setHeader("x-oauth-scopes", "chat:write,channels:read");
    response.end(JSON.stringify({ ok: true, team: MARKUP, team_id: "T10000000" }));
  });
  return `channels.inbox.providers = ["bell"]
    providers.bell.kind = "inbox"
    channels.chat.providers = ["slack"]
    providers.slack = { kind = "slack_app", url = "http://127.0.0.1:${await listening(slack)}" }`;
}

require("./stage.cjs")(async (stage) => {
  let assertNoInjection = await watchForInjection(stage.page);
  await editsCategories(stage);
  await makesABrandAWorkspace(stage);
  await connectsSlack(stage);
  await previewsWithPeople(stage);
  await followsTwoBatches(stage);
  await draftsABroadcastInACategory(stage);
  await assertNoInjection();
  await switchToNewUser(stage, "sam", "support");
  assertNoInjection = await watchForInjection(stage.page);
  await filtersActivity(stage);
  await pagesThroughRecipients(stage);
  await searchesByName(stage);
  await changesPreferences(stage);
  await stopsMarketingButNotLoginCodes(stage);
  await stopsEmailToAnUnknownAddress(stage);
  await assertNoInjection();
  await stage.signOut();
  await signIn(stage.page, "ada@shop.test", stage.PASSWORD);
  await addsASuppression(stage);
  await stage.open("audit");
  await rowOf(stage, /ada@shop.test Added a suppression .* ticket 6 20/).waitFor();
  await rowOf(stage, /sam Stopped email to recipient #\w+ .* ticket 4 200/).waitFor();
  await rowOf(stage, /sam Stopped email to an address .*p…@example.com ticket 5 200/).waitFor();
  await rowOf(stage, /sam Resubscribed recipient #\w+ in workspace acme to comments/).waitFor();
  await rowOf(
    stage,
    /sam Changed the preferences of recipient #\w+ in workspace acme .*weekly.*row_only.*inbox\W+false.* ticket 2 200/,
  ).waitFor();
  await rowOf(stage, "Connected brand acme to Slack").waitFor();
  await stage.picture("preference-audit");
}, settings);
