// The activity list with its filters, live tail and side panel; a recipient's page; and what each role sees of them.
const assert = require("node:assert/strict");
const { readFile } = require("node:fs/promises");
const { checkScreen, inBatches, signIn, switchToNewUser, watchForInjection } = require("./page-checks.cjs");
const XSS_STRINGS = require("./xss-strings.cjs");

const mailTo = (recipient, subject, more) => ({
  class: "receipt",
  channels: ["email"],
  to: { recipient },
  content: { subject, text: `The body of ${subject}` },
  ...more,
});

const rowOf = ({ page }, name) => page.getByRole("row", { name });
const panelOf = ({ page }, name) => page.getByRole("dialog", { name });

/** The items of the page's menu that the role can choose. */
async function menuOf(page) {
  await page.getByRole("button", { name: "More actions" }).click();
  await page.getByRole("menu").waitFor();
  const items = await page.getByRole("menuitem", { disabled: false }).allInnerTexts();
  await page.keyboard.press("Escape");
  return items;
}

const untilState = ({ api, until }, id, state) =>
  until(`${id} is ${state}`, async () => (await api("GET", `/v1/notifications/${id}`)).state === state);

async function typeFilter({ page }, name, text) {
  await page.getByRole("group", { name: "Filters" }).getByRole("button", { name, exact: true }).click();
  await page.getByRole("textbox", { name, exact: true }).fill(text);
  await page.keyboard.press("Enter");
}

async function tailsNewNotifications(stage) {
  const { page, api, send, open } = stage;
  await api("PUT", "/v1/recipients/kim", { email: "Kim Park <kim@example.com>", attributes: { plan: "pro" } });
  await open("activity");
  const later = await send(mailTo("kim", "Your trial ends", { send_at: new Date(Date.now() + 3_600_000) }));
  await rowOf(stage, /Kim Park kim@example.com Your trial ends .*Email Scheduled/).waitFor();
  // A row changes although nothing new arrives.
  await api("POST", `/v1/notifications/${later}/cancel`, {});
  await rowOf(stage, /Your trial ends .*Cancelled/).waitFor();

  // What arrives while the tail is off appears when it is turned on again.
  const toggle = (pressed) => page.getByRole("button", { name: "Live", exact: true, pressed }).click();
  await toggle(true);
  await send(mailTo("ann", "Welcome back"));
  await toggle(false);
  await rowOf(stage, /Welcome back/).waitFor();
}

async function combinesFilters(stage) {
  const { page, send, open, choose, click, sees } = stage;
  await untilState(stage, await send(mailTo("kim", "Your invoice")), "accepted");
  await open("activity/scheduled");
  await rowOf(stage, /p119@example.com Spring sale/).waitFor();
  await choose(/^Status/, "Accepted or in the outbox");
  await choose("Channel", "Email");
  await choose("Time", "Last hour");
  await typeFilter(stage, "Address", "kim@example.com");
  await rowOf(stage, /ann@example.com/)
    .first()
    .waitFor({ state: "detached" });
  await rowOf(stage, /Your invoice/).waitFor();
  assert.equal(await page.locator("tbody tr").count(), 1);
  assert.equal(page.url().split("#")[1], "default/live/activity?state=accepted&channel=email&since=1h");
  await checkScreen(stage, "activity-filtered");

  await choose("Class", "marketing");
  await sees("No notifications match");
  // A reload keeps the filters of the link, and forgets the address.
  await click("Clear the Class filter");
  await page.reload();
  await rowOf(stage, /ann@example.com/)
    .first()
    .waitFor();
  assert.equal(await rowOf(stage, /Spring sale/).count(), 0);
}

async function explainsInThePanel(stage) {
  const { page, api, send, open, click, act, sees } = stage;
  await api("POST", "/v1/suppressions", { channel: "email", address: "kim@example.com", note: "asked by mail" });
  await untilState(stage, await send(mailTo("kim", "Your receipt")), "suppressed");
  await open("activity");
  await rowOf(stage, /Your receipt/)
    .getByText("Suppressed", { exact: true })
    .click();
  const outcome = panelOf(stage, "Your receipt").getByRole("region", { name: "Outcome" });
  await outcome.getByText("Not sent: it was suppressed").waitFor();
  await outcome.getByText("the address was suppressed manually").waitFor();
  await page.keyboard.press("Escape");

  await rowOf(stage, /Your invoice/)
    .getByRole("link")
    .click();
  await sees("Stored in the outbox");
  await page.reload();
  const panel = panelOf(stage, "Your invoice");
  await panel.getByText("Attempt 1: stored in the outbox").waitFor();
  await panel.getByText("Not sent: it is in the outbox").waitFor();
  assert.doesNotMatch(await panel.innerText(), /accepted by/i);
  assert.doesNotMatch(await panel.innerText(), /lease|fence|The body of/);
  await click("Technical details");
  await sees(/lease 30 s · fence \d+/);
  assert.doesNotMatch(await panel.innerText(), /k…@example.com/, "an admin sees the address once, and whole");
  await act("Show content");
  await sees("The body of Your invoice");
  await checkScreen(stage, "activity-panel");
}

async function comparesContentNotTemplates(stage) {
  const { send, open, click, sees } = stage;
  const ids = [];
  for (const order of [1, 2, 2]) {
    ids.push(
      await send({ class: "receipt", template: "order_shipped", data: { order }, to: { email: "lu@example.com" } }),
    );
    await untilState(stage, ids.at(-1), "accepted");
  }
  await open(`notification/${ids[0]}`);
  await sees("Sent at most once");
  await open(`notification/${ids[1]}`);
  await sees("Two requests");
  await click("Open the other notification");
  await sees(ids[2]);
}

async function showsARecipient(stage) {
  const { page, api, open, enter, click, act } = stage;
  await api("PUT", "/v1/recipients/kim/devices/tablet", { kind: "apns", token: "7".repeat(64) });
  await api("PUT", "/v1/recipients/kim/topics/doc-7/mute");
  await api("PUT", "/v1/preferences/kim", { categories: { marketing: { email: false } } });
  await open("recipients");
  await rowOf(stage, /ann@example.com/).waitFor();
  await enter("Search recipients", "kim@example.com");
  await rowOf(stage, /ann@example.com/).waitFor({ state: "detached" });
  await click("Kim Park");
  await rowOf(stage, /Your invoice/).waitFor();
  await rowOf(stage, /kim@example.com Manual asked by mail/).waitFor();
  assert.doesNotMatch(await page.locator("main").innerText(), /k…@/);
  assert.doesNotMatch(page.url(), /kim/);
  await checkScreen(stage, "recipient");
  for (const [tab, row] of [
    ["Preferences", /News and offers Email off Email: Manual in all workspaces/],
    ["Topics (1)", /doc-7 Muted/],
    ["Devices (1)", /tablet APNs .*7777 Active/],
  ]) {
    await click(tab);
    await rowOf(stage, row).waitFor();
  }
  await act("Remove");
  await page.getByText("Suppressed addresses").waitFor({ state: "detached" });
  await page.locator("main:focus").waitFor();
  await page.reload();
  await page.getByRole("region", { name: "Profile" }).getByText("kim@example.com").waitFor();
}

async function blocksAndUnblocks(stage) {
  const { page, api, send, open, click, choose, act, confirm, sees } = stage;
  const reason = "Died on 2 January, says the bank's branch";
  const notice = page.locator("main").getByText("All messages to this person are blocked", { exact: true });
  for (const id of ["otto", "vera"]) await api("PUT", `/v1/recipients/${id}`, { email: "berg@example.com" });
  const first = await send(mailTo("otto", "Your December statement"));
  await untilState(stage, first, "accepted");
  await open(`recipient/${first}`);
  await choose("More actions", "Block all messages");
  await page.getByRole("dialog").getByText("Other people at the same address are unaffected").waitFor();
  await checkScreen(stage, "recipient-block-dialog");
  await confirm(reason);
  await notice.waitFor();
  await sees(/Blocked since .+ by ada\./);
  await sees(`Reason: ${reason}`);
  assert.deepEqual(await menuOf(page), ["Stop email to this address", "Export data", "Erase"]);
  await click("Preferences");
  await rowOf(stage, /Nothing while blocked After an unblock: Required/)
    .first()
    .waitFor();
  assert.equal(await page.getByText("Email on", { exact: true }).count(), 0);
  await checkScreen(stage, "recipient-blocked");

  const suppressed = await send(mailTo("otto", "Your January statement"));
  await untilState(stage, suppressed, "suppressed");
  await untilState(stage, await send(mailTo("vera", "Your own statement")), "accepted");
  await open(`notification/${suppressed}`);
  await sees("all messages to this recipient are blocked");

  await open(`recipient/${first}`);
  await act("Unblock");
  await notice.waitFor({ state: "detached" });
  await untilState(stage, await send(mailTo("otto", "Your February statement")), "accepted");
  assert.equal((await api("GET", `/v1/notifications/${suppressed}`)).state, "suppressed");

  // An erasure keeps the block, and leaves its reason nowhere.
  await choose("More actions", "Block all messages");
  await confirm(reason);
  await choose("More actions", "Erase");
  await page.getByLabel("Type the recipient id").fill("otto");
  await confirm();
  await sees("The reason was erased with the person's data.");
  await open("audit");
  await stage.enter("Find by a recipient’s exact ID", "otto");
  await sees(/Blocked all messages to recipient #[0-9a-f]{12}/);
  await sees(/Unblocked recipient #[0-9a-f]{12}/);
  await stage.enter("Find by a recipient’s exact ID", "nobody");
  await sees("Nothing matches “nobody”");
  assert.doesNotMatch(await page.locator("main").textContent(), /Died on/);
}

async function exportsAndErases(stage) {
  const { page, api, send, open, click, choose, confirm, enter, sees } = stage;
  await api("PUT", "/v1/recipients/max", { email: "max@example.com" });
  // More than one page of an export.
  const ids = await Promise.all(Array.from({ length: 25 }, (_, index) => send(mailTo("max", `Note ${index}`))));
  await open(`notification/${ids[0]}`);
  await click("max@example.com");
  await choose("More actions", "Export data");
  const [download] = await Promise.all([page.waitForEvent("download"), confirm()]);
  const exported = JSON.parse(await readFile(await download.path(), "utf8"));
  assert.equal(exported.recipient.email, "max@example.com");
  assert.deepEqual(exported.notifications.map(({ notification }) => notification.id).sort(), ids.toSorted());

  await choose("More actions", "Erase");
  await page.getByLabel("Type the recipient id").fill("kim");
  await enter("Reason", "ticket 7");
  await page.getByText("Nothing was erased").waitFor();
  assert.equal((await api("GET", "/v1/recipients/max")).id, "max");
  await page.getByLabel("Type the recipient id").fill("max");
  await confirm("ticket 7");
  await sees("Deleted 25 notifications, 1 profile");
  await sees("No notifications to this recipient");
  await assert.rejects(api("GET", "/v1/recipients/max"), /not_found/);
  await open("audit");
  await rowOf(stage, /POST \/v1\/erasures .* ticket 7 200/)
    .first()
    .waitFor();
}

/** The other fields of these screens are in markup.cjs. */
async function showsMarkupAsText(stage) {
  const { page, api, send, open, enter, click, find, sees } = stage;
  const assertNothingInjected = await watchForInjection(page);
  const showsAll = (texts) =>
    page.waitForFunction(
      (texts) => texts.every((text) => document.querySelector("main").textContent.includes(text)),
      texts,
    );
  const names = inBatches(XSS_STRINGS, 2).map((batch) => batch.join(""));
  // A stored recipient's id and name cannot contain markup, but its attributes can.
  for (const [number, values] of inBatches(names, 10).entries()) {
    const attributes = Object.fromEntries(values.map((value, index) => [`note${index}`, value]));
    await api("PUT", `/v1/recipients/evil${number}`, { email: "evil@example.com", attributes });
    await open(`recipient/${await send(mailTo(`evil${number}`, values[0]))}`);
    await showsAll(values);
  }

  const [name] = names;
  await api("POST", "/v1/codes", { recipient: name, purpose: "login", to: { email: "odd@example.com" } });
  await open("recipients");
  await enter("Search recipients", name);
  await sees("No stored profile");
  await click(name);
  await page.getByRole("heading", { name, level: 1 }).waitFor();
  await open("codes");
  await enter("Recipient, phone", name);
  await sees(`${name}, for “login”`);
  await open("suppressions");
  await enter("Whole email address", name);
  await sees(`“${name}” is not a suppressed address`);

  // What the user types, and what a link contains.
  await find(`none ${name}`);
  await sees(`No results for “none ${name}”`);
  await open(`activity?${new URLSearchParams({ group: names[1], reference: names[2], open: names[3] })}`);
  await showsAll([names[1], names[2], "Notification not found"]);
  await page.keyboard.press("Escape");
  await assertNothingInjected();
}

async function masksByRole(stage) {
  const { page, send, open, click, signOut, sees, PASSWORD } = stage;
  const id = await send(mailTo("kim", "Your results", { metadata: { clinic: "north" } }));
  await untilState(stage, id, "accepted");
  const buttons = (name) => page.getByRole("button", { name, exact: true }).count();
  const assertMasked = async () =>
    assert.doesNotMatch(await page.locator("main").innerText(), /Your results|Kim Park|kim@example/);

  await switchToNewUser(stage, "sam", "support");
  await open(`activity?open=${id}`);
  await rowOf(stage, /^kim k…@example.com Receipt/)
    .first()
    .waitFor();
  await sees("clinic: north");
  await assertMasked();
  assert.deepEqual([await buttons("Send again"), await buttons("Show content")], [1, 0]);
  await open(`recipient/${id}`);
  await sees("k…@example.com");
  await assertMasked();
  assert.equal(await buttons("Show addresses"), 0);
  assert.deepEqual(await menuOf(page), ["Stop email to this address", "Block all messages"]);
  await click("Recipients");
  await rowOf(stage, /ann a…@example.com/).waitFor();

  await signOut();
  await signIn(page, "ada@shop.test", PASSWORD);
  await switchToNewUser(stage, "vic", "viewer");
  await open(`activity?open=${id}`);
  await rowOf(stage, /^\w+ Sample k…@example.com Receipt/)
    .first()
    .waitFor();
  await sees("Sent at most once");
  assert.doesNotMatch(await page.locator("main").innerText(), /kim|Your results|north/i);
  assert.deepEqual(await Promise.all(["Address", "Send again", "Show content"].map(buttons)), [0, 0, 0]);
  assert.deepEqual(await page.getByRole("alert").allInnerTexts(), []);
  await open(`recipient/${id}`);
  await sees("You do not have access");
}

require("./stage.cjs")(async (stage) => {
  await tailsNewNotifications(stage);
  await combinesFilters(stage);
  await explainsInThePanel(stage);
  await comparesContentNotTemplates(stage);
  await showsARecipient(stage);
  await blocksAndUnblocks(stage);
  await exportsAndErases(stage);
  await showsMarkupAsText(stage);
  await masksByRole(stage);
});
