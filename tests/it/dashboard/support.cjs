// A support agent answers "what did we send her?", and corrects a profile once an admin allows it.
const assert = require("node:assert/strict");
const { checkScreen, signIn, switchToNewUser } = require("./page-checks.cjs");

const ADDRESS = "grace.hopper@exmaple.org";

async function storesGrace({ api, send }) {
  await api("PUT", "/v1/recipients/u1091", { name: "Grace Hopper", email: ADDRESS, phone: "+46701740606" });
  await api("POST", "/v1/topics/news/subscribers", { add: ["u1091", "ann"] });
  const content = { subject: "Your invoice", text: "It is due on Friday." };
  return send({ class: "receipt", channels: ["email"], to: { recipient: "u1091" }, reference: "invoice-7731", content });
}

async function findsHer(stage) {
  const { page, open, sees, command, find } = stage;
  const statuses = [];
  page.on("response", (response) => response.status() >= 400 && statuses.push(`${response.status()} ${response.url()}`));
  await open("activity");
  await page.getByRole("row", { name: /^Grace Hopper u1091/ }).waitFor();
  await command("7731", "Reference invoice-7731");
  await page.getByRole("row", { name: /^Grace Hopper/ }).waitFor();
  await open("overview");
  await find("Grace Hopper");
  await page.waitForFunction(() => document.activeElement.textContent === "Grace Hopper");
  await find("Invoice 7731");
  await page.getByRole("row", { name: /^Grace Hopper .*invoice-7731/ }).waitFor();
  await find("0701740606");
  await page.getByRole("link", { name: "Grace Hopper" }).waitFor();
  await find("grace.hopper@exm");
  await sees("Your role finds an address or a phone number only if you enter all of it");
  await page.locator("main input:focus").waitFor();

  await page.keyboard.press("Control+k");
  await page.getByRole("combobox").fill("hop");
  await page.getByRole("option", { name: "Grace Hopper" }).waitFor();
  await stage.picture("palette-people");
  await page.getByRole("option", { name: "Grace Hopper" }).click();
  await page.getByRole("heading", { name: "Grace Hopper" }).waitFor();
  await page.locator("main:focus").waitFor();
  assert.deepEqual(statuses, []);
  assert.doesNotMatch(page.url(), /u1091|grace/i);
  return page.url();
}

async function seesWhatTheRoleLacks(stage, id) {
  const { page, open } = stage;
  async function assertLocked(menu, name) {
    await page.getByRole("button", { name: menu }).click();
    assert(await page.getByRole("menuitem", { name }).isDisabled(), name);
    await page.keyboard.press("Escape");
    assert.equal(await page.locator("main button:disabled").count(), 0);
  }
  await assertLocked("Actions for the profile", "Edit profile Operator role");
  await assertLocked("More actions", "Erase Admin role");
  await checkScreen(stage, "recipient-as-support");
  await open(`notification/${id}`);
  await assertLocked("More actions", "Show content Operator role");
}

async function allowsMore(stage, link) {
  const { page, open, sees, confirm, signOut, PASSWORD } = stage;
  await signOut();
  await page.goto("about:blank");
  await page.goto(link);
  await signIn(page, "ada@shop.test", PASSWORD);
  await page.getByRole("heading", { name: "Grace Hopper" }).waitFor();
  await open("users");
  for (const name of ["Show one message or address", "Add and correct profiles"]) {
    await page.getByRole("switch", { name, checked: false }).click();
    await confirm("the team needs it");
    await page.getByRole("switch", { name, checked: true }).waitFor();
  }
  await checkScreen(stage, "support-access");
  await open("audit");
  await sees("Changed what support may do");
  await signOut();
  await signIn(page, "sam", PASSWORD);
}

async function readsAndCorrects(stage, id, link) {
  const { page, api, open, sees, click, act, confirm } = stage;
  await open(`notification/${id}`);
  await act("Show content", "she asked what it said");
  await sees("It is due on Friday.");
  await page.goto(link);
  await act("Show addresses", "it bounced");
  await sees(ADDRESS);
  await click("Edit profile");
  const dialog = page.locator("dialog[open]");
  await dialog.getByLabel("Email").fill("not an address");
  await dialog.getByLabel("Reason").fill("a typing error");
  await page.keyboard.press("Enter");
  await dialog.getByRole("alert").getByText(/email/).waitFor();
  await dialog.getByLabel("Email").fill("grace@example.org");
  await checkScreen(stage, "profile-dialog");
  await confirm("a typing error");
  await sees("g…@example.org");
  assert.equal((await api("GET", "/v1/recipients/u1091")).name, "Grace Hopper");

  await open("recipients");
  await click("Add recipient");
  await dialog.getByLabel("Recipient ID").fill("u2000");
  await dialog.getByLabel("Name").fill("Mary Jackson");
  await confirm("");
  await page.getByRole("heading", { name: "Mary Jackson" }).waitFor();
}

async function isToldThatAResendWasSuppressed({ page, api, send, open, click, confirm, sees }) {
  const { id } = await api("POST", "/v1/suppressions", { channel: "email", address: "ada@shop.test", kind: "hard_bounce" });
  const receipt = await send({ class: "receipt", to: { email: "ada@shop.test" }, content: { subject: "s", text: "t" } });
  await open(`notification/${receipt}`);
  await click("Send again");
  const dialog = page.locator("dialog[open]");
  await dialog.getByLabel("Reason").fill("she asked for it");
  await page.keyboard.press("Enter");
  await dialog.getByRole("alert").getByText("It was not sent").waitFor();
  await page.keyboard.press("Escape");
  await api("DELETE", `/v1/suppressions/${id}`);
  await page.reload();
  await click("Send again");
  await confirm();
  await sees("Sent at most once");
}

async function listsSubscribers(stage) {
  const { page, open, click } = stage;
  await open("topics");
  await page.getByRole("row", { name: "news All 2" }).waitFor();
  await click("news");
  await page.getByRole("row", { name: /Grace Hopper u1091 g…@example.org/ }).waitFor();
  await checkScreen(stage, "subscribers");
}

require("./stage.cjs")(async (stage) => {
  const id = await storesGrace(stage);
  await switchToNewUser(stage, "sam", "support");
  const link = await findsHer(stage);
  await seesWhatTheRoleLacks(stage, id);
  await allowsMore(stage, link);
  await readsAndCorrects(stage, id, link);
  await isToldThatAResendWasSuppressed(stage);
  await listsSubscribers(stage);
});
