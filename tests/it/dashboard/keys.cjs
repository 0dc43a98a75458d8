// A restricted key is created and rolled, and its developer finds what it was refused and what it sent.
const assert = require("node:assert/strict");
const { checkScreen } = require("./page-checks.cjs");

const SHIPPED = { class: "receipt", to: { email: "ann@example.com" }, template: "order_shipped", data: { order: 7 } };

const shownSecret = (page) => page.getByRole("alert").locator("code").innerText();

function sendWith({ url }, secret, key, body) {
  const headers = { authorization: `Bearer ${secret}`, "content-type": "application/json", "idempotency-key": key };
  return fetch(`${url}/v1/notifications`, { method: "POST", headers, body: JSON.stringify(body) });
}

async function createsARestrictedKey(stage) {
  const { page, open, click, confirm, sees } = stage;
  await open("api-keys");
  await click("Create API key");
  const dialog = page.locator("dialog[open]");
  await dialog.getByLabel("Name").fill("Checkout");
  await dialog.getByLabel("Permissions").selectOption({ label: "Send only" });
  await dialog.getByLabel("Expires").selectOption({ label: "In 90 days" });
  await dialog.getByText("More options").click();
  await dialog.getByLabel("Only these classes").fill("receipt, transactional");
  await stage.picture("key-form");
  await confirm("");
  await page.getByRole("row", { name: /Checkout.* Send Only classes receipt, transactional Active Expires/ }).waitFor();
  await sees("Make a first call with it");
  await checkScreen(stage, "restricted-key");
  return shownSecret(page);
}

async function findsARejection(stage, secret) {
  const { page, open, enter, sees } = stage;
  for (const key of ["first", "second"]) {
    const response = await sendWith(stage, secret, key, { ...SHIPPED, class: "marketing", reference: `offer-${key}` });
    assert.equal(response.status, 403);
  }
  const row = page.getByRole("row", { name: /2 times.* Checkout.* POST \/v1\/notifications .*only\.classes.* 403/ });
  await stage.until("a heartbeat has saved them", async () => {
    await open("overview");
    await open("activity/refused");
    return row.count();
  });
  await checkScreen(stage, "rejected");
  await enter("Find by idempotency key or reference", "other");
  await sees("Nothing matches “other”");
  await enter("Find by idempotency key or reference", "offer-first");
  await row.waitFor();
  await stage.find("second");
  await row.waitFor();
}

async function showsTheData(stage, secret) {
  const { open, act, sees } = stage;
  const response = await sendWith(stage, secret, "shipped", { ...SHIPPED, data: { order: 7, trackingUrl: "<b>x</b>" } });
  await open(`notification/${(await response.json()).id}`);
  await sees("Template version");
  await act("Show content");
  await sees(/The template does not use these fields\s*trackingUrl/);
  await sees('"trackingUrl": "<b>x</b>"');
  await checkScreen(stage, "message-data");
}

async function rollsTheKey(stage, oldSecret) {
  const { page, open, choose, confirm } = stage;
  await open("api-keys");
  await page.getByRole("row", { name: /Checkout/ }).locator("td:nth-child(6) time").waitFor();
  await choose("Actions for Checkout", "Roll");
  await page.locator("dialog[open]").getByLabel("The old key stops working").selectOption({ label: "Now" });
  await confirm("");
  await page.getByRole("row", { name: /Checkout.* Expired/ }).waitFor();
  const statuses = [oldSecret, await shownSecret(page)].map((secret) => sendWith(stage, secret, "rolled", SHIPPED));
  assert.deepEqual((await Promise.all(statuses)).map(({ status }) => status), [401, 202]);
  await open("pauses");
  const rows = page.getByRole("row", { name: /^Checkout API key · key_/ });
  await rows.nth(1).waitFor();
  const [oldId] = (await rows.first().innerText()).match(/key_\w+/);
  await stage.api("DELETE", `/v1/keys/${oldId}`);
  await page.reload();
  await rows.filter({ hasText: oldId }).getByText("Revoked").waitFor();
  assert.equal(await rows.getByText("Revoked").count(), 1);
  await open("audit");
  await stage.sees("Rolled API key Checkout");
}

require("./stage.cjs")(async (stage) => {
  const secret = await createsARestrictedKey(stage);
  await findsARejection(stage, secret);
  await showsTheData(stage, secret);
  await rollsTheKey(stage, secret);
});
