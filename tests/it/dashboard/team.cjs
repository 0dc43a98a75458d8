// An admin makes a key that promotes and invites a product manager, who opens their own test and sends broadcasts.
const assert = require("node:assert/strict");
const { checkScreen } = require("./page-checks.cjs");

const MANAGER = "pam@shop.test";

async function createsAKeyThatPromotes({ page, url, open, click, confirm }) {
  await open("api-keys");
  await click("Create API key");
  const dialog = page.locator("dialog[open]");
  await dialog.getByLabel("Name").fill("Release pipeline");
  await dialog.getByLabel("Permissions").selectOption({ label: "Promote between environments" });
  await dialog.getByLabel("Environment").selectOption("test");
  await dialog.getByLabel("Reason").fill("releases");
  await page.keyboard.press("Enter");
  await dialog.getByText("Only a key of the environment live can promote").waitFor();
  await dialog.getByLabel("Environment").selectOption("live");
  await confirm();
  const key = await page.getByRole("alert").locator("code").innerText();
  const response = await fetch(`${url}/v1/promotions`, {
    method: "POST",
    headers: { authorization: `Bearer ${key}`, "content-type": "application/json" },
    body: JSON.stringify({ from: "test", to: "live" }),
  });
  assert.equal(response.status, 200, await response.text());
}

/** Returns the link. */
async function invite({ page, click, confirm, sees }, name) {
  await click("Invite user");
  await page.getByLabel("Name or email address").fill(name);
  await page.getByLabel("Role").selectOption({ label: "Product manager" });
  await confirm();
  await sees(`Send this link to ${name}`);
  return page.getByRole("alert").locator("code").innerText();
}

async function invitesAndRevokes(stage) {
  const { page, open, choose, confirm, sees } = stage;
  await open("users");
  const revoked = await invite(stage, "max");
  await choose("Actions for max", "Revoke");
  await confirm();
  const replaced = await invite(stage, MANAGER);
  await page.getByRole("row", { name: /pam@shop.test Product manager .* Invited The link expires/ }).waitFor();
  await checkScreen(stage, "users-invited");
  await choose(`Actions for ${MANAGER}`, "New link");
  await confirm();
  const link = await page.getByRole("alert").locator("code").innerText();
  await open("audit");
  await sees("Invited user pam@shop.test (role manager)");
  return { link, invalid: [revoked, replaced] };
}

async function joins(stage, { link, invalid }) {
  const { page, enter, sees, PASSWORD } = stage;
  for (const url of invalid) {
    await page.goto("about:blank");
    await page.goto(url);
    await sees("This invitation was used or revoked");
  }
  // Pasted into a tab that already shows the dashboard.
  await page.evaluate((url) => location.assign(url), link);
  await sees("Your role: Product manager");
  assert.equal(await page.getByLabel("Name").inputValue(), MANAGER);
  assert.doesNotMatch(page.url(), /invite/);
  await checkScreen(stage, "invitation");
  await enter("Password", PASSWORD);
  await page.getByRole("button", { name: `Account: ${MANAGER}` }).waitFor();
}

async function opensOnlyTheirOwnTest({ page, open, click, act, sees, twice, picture }) {
  await open("editor/order_shipped");
  await click("Send me a test");
  await page.locator("dialog[open]").getByRole("button", { name: "Send me a test" }).click();
  await click("Open the test");
  await act("Show content");
  await sees(/Subject/);
  await picture("own-test");
  await open(`notification/${twice}`);
  await sees("To b…@example.com");
  await click("More actions");
  assert(await page.getByRole("menuitem", { name: "Show content" }).isDisabled());
  await page.keyboard.press("Escape");

  await open("outbox");
  await sees("Your role can open only your own tests");
  const buttons = page.locator("tbody").getByRole("button");
  await buttons.first().click();
  await page.getByText(`Email to ${MANAGER}`).waitFor();
  assert.equal(await buttons.count(), 1);
}

async function marksConsentAndDecidesAboutRows(stage) {
  const { page, click, sees } = stage;
  const field = (label) => page.getByLabel(label, { exact: true });
  const rows = "id,email,Utskick\n1,a@example.com,ja\n2,a@example.com,ja\n1,b@example.com,ja\n3,c@example.com,nej";
  const file = { name: "members.csv", mimeType: "text/csv", buffer: Buffer.from(rows) };
  const applyAndSee = async (text) => {
    await click("Apply and check");
    await sees(text);
  };
  await page.getByLabel("Audience file").setInputFiles(file);
  await sees("from row 3: has the address and message of line 2");
  assert(await page.getByRole("button", { name: "Continue" }).isDisabled());
  await checkScreen(stage, "broadcast-row-questions");
  await field("Different rows with the same address or ID").selectOption("include");
  await field("Rows that send an address the same message again").selectOption("skip");
  await field("Read Utskick as").selectOption("consent");
  await applyAndSee("2 consent values are not understood");
  await field("Rows whose Utskick is ja").selectOption("send");
  await field("Rows whose Utskick is nej").selectOption("skip");
  await applyAndSee("2 rows read");
  assert(await page.getByRole("button", { name: "Continue" }).isEnabled());
  await field("Read Utskick as").selectOption("variable");
  await applyAndSee("3 rows read");
}

async function broadcasts(stage) {
  const { page, api, until, open, click, act, sees } = stage;
  const field = (label) => page.getByLabel(label, { exact: true });
  await open("broadcasts");
  await click("New broadcast");
  await field("Name").fill("Launch");
  await click("Write a new message");
  await page.locator("dialog[open] [type=submit]").click();
  await sees("Unsaved changes");
  // The preview has the broadcast's class, marketing.
  await page.frameLocator("iframe").getByRole("link", { name: "Unsubscribe" }).waitFor();
  await act(/^Publish$/);
  await click("Back to the broadcast");
  await click("Continue");
  await marksConsentAndDecidesAboutRows(stage);
  const rows = [
    "id,email,phone,status",
    "x,x@example.com,,active",
    "y,,+12025550123,active",
    "t1,t1@example.com,,tentative",
    "t2,t2@example.com,,tentative",
    "w,w@example.com,,wavering",
    "u,u@example.com,,unsubscribed",
  ];
  const file = { name: "people.csv", mimeType: "text/csv", buffer: Buffer.from(rows.join("\n")) };
  await page.getByLabel("Audience file").setInputFiles(file);
  await sees("2 consent values are not understood");
  await page.getByRole("row", { name: /^status tentative 2 Not understood/ }).waitFor();
  assert(await page.getByRole("button", { name: "Continue" }).isDisabled());
  assert.equal(await field("Rows whose status is unsubscribed").inputValue(), "skip");
  await checkScreen(stage, "broadcast-consent");
  await field("Rows whose status is tentative").selectOption("send");
  await click("Apply and check");
  await sees("1 consent value is not understood");
  assert(await page.getByRole("button", { name: "Continue" }).isDisabled());
  await field("Rows whose status is wavering").selectOption("skip");
  await click("Apply and check");
  await click("Continue");
  await sees("Of 4 rows");
  await page.getByRole("row", { name: /^status wavering 1 .* Skip/ }).waitFor();
  const problem = await page.getByRole("row", { name: /^Row 3/ }).innerText();
  assert.match(problem, /(Recipient|Channel)\s+has no address/);
  assert.doesNotMatch(problem, /\/to|\/channels/);
  await stage.picture("broadcast-by-manager");
  await act("Start broadcast");
  const received = async (id) => (await api("GET", `/v1/outbox?to=${id}@example.com`)).messages.length;
  for (const id of ["x", "t1", "t2"]) await until(`it is sent to ${id}`, () => received(id));
  assert.deepEqual([await received("w"), await received("u")], [0, 0]);
  await sees("Results");
  await click("More actions");
  assert(await page.getByRole("menuitem", { name: "Stop…" }).isDisabled());
  await page.keyboard.press("Escape");
}

async function greetsTheUsersOfOneApp(stage) {
  const { page, api, open, click, sees } = stage;
  const field = (label) => page.getByLabel(label, { exact: true });
  const person = (id, app, name) => ({ id, name, devices: [{ id: "phone", kind: "fcm", token: id, app }] });
  const recipients = [person("ida", "shop", "Ida"), person("jo", "shop"), person("kim", "courier", "Kim")];
  await api("POST", "/v1/recipients", { recipients });
  await api("POST", "/v1/topics/offers/subscribers", { add: ["ida", "jo", "kim"] });
  const files = {
    "meta.toml": "description = 'An offer'\nlocale = 'en'\nchannels = ['fcm']",
    "sample.json": '{"name": "Sam"}',
    "push.json": '{"title": "Hi {{ name }}"}',
  };
  const { version } = await api("PUT", "/v1/templates/offer", { files });
  await api("POST", "/v1/templates/offer/publish", { version });
  await open("new-broadcast");
  await field("Name").fill("Offer");
  await page.getByRole("checkbox", { name: "Push" }).check();
  await click("Advanced");
  await field("App (optional)").fill("shop");
  await field("Template").selectOption("offer");
  await stage.picture("one-app-message");
  await click("Continue");
  await page.getByRole("radio", { name: "A topic" }).check();
  await field("Topic").fill("offers");
  await click("Continue");
  await sees("Hi Alex Sample");
  await sees("The template needs the variable “name”");
  assert.match(await page.getByRole("main").innerText(), /Will be sent\s+1\s.*No address\s+1\s+Rejected\s+1/s);
  await stage.picture("one-app-review");
}

async function announcesToSomeRecipients(stage) {
  const { page, api, until, open, click, act, sees, confirm } = stage;
  const field = (label) => page.getByLabel(label, { exact: true });
  const recipients = Array.from({ length: 11 }, (_, orders) => ({
    id: `buyer-${orders}`,
    name: `Buyer ${orders}`,
    email: `buyer${orders}@example.com`,
    attributes: { orders, plan: orders < 4 ? "free" : "pro" },
  }));
  await api("POST", "/v1/recipients", { recipients });
  await api("POST", "/v1/suppressions", { channel: "email", address: "buyer10@example.com" });
  await open("new-broadcast");
  await field("Name").fill("Thank you");
  for (const channel of ["Email", "Push"]) await page.getByRole("checkbox", { name: channel }).check();
  await click("Write a new message");
  await page.locator("dialog[open] [type=submit]").click();
  await page.getByRole("region", { name: "Preview" }).getByText("Hello Ann Lee").first().waitFor();
  await click("Send me a test");
  await page.locator("dialog[open]").getByRole("button", { name: "Send me a test" }).click();
  await page.getByRole("link", { name: "Open the test" }).waitFor();
  await act(/^Publish$/);
  await page.reload();
  await click("Back to the broadcast");
  await until("the template is chosen", async () => (await field("Template").inputValue()) === "thank_you");
  await checkScreen(stage, "announcement-message");
  await click("Continue");

  // The shop's one recipient and the buyers, without those that the tests were sent to.
  await page.getByRole("radio", { name: "All recipients" }).check();
  await click("Continue");
  await sees("12 recipients. All recipients were selected.");
  await click(/^Back$/);

  await page.getByRole("radio", { name: "Some recipients" }).check();
  await click("Add rule");
  await click("Continue");
  await sees("Enter the name of the field.");
  await field("Field").fill("Plan");
  await field("Comparison").selectOption("!=");
  await field("Value").fill("Pro");
  await sees("No recipient has the attribute “Plan”.");
  await stage.picture("announcement-unknown-attribute");
  await click("Continue");
  await sees("which no recipient has; did you mean");
  await field("Field").fill("tier");
  await click("Continue");
  await sees("The rule may select the wrong people");
  await sees("Selected if the recipient’s tier is not “Pro”.");
  await page.getByRole("group", { name: "Sample people" }).getByText("Not set").first().waitFor();
  await sees("Of 12 rows");
  assert(await page.getByRole("button", { name: "Start broadcast" }).isDisabled());
  await stage.picture("announcement-doubtful-rule");
  await click(/^Back$/);
  await field("Field").fill("Plan");
  await click("Use “plan”");
  await sees("No recipient has the value “Pro”.");
  const suggestions = (label) =>
    field(label).evaluate(({ list }) => [...list.options].map(({ value }) => value).sort());
  assert.deepEqual(await suggestions("Field"), ["orders", "plan"]);
  assert.deepEqual(await suggestions("Value"), ["free", "pro"]);
  await field("Comparison").selectOption(">");
  await sees("values are ordered by letter");

  await field("Field").fill("orders");
  await field("Comparison").selectOption(">");
  await field("Value").fill("50");
  await click("Continue");
  await sees("No recipient was selected.");
  await field("Value").fill("4");
  await page.reload();
  await until("the rule is restored", async () => (await field("Value").inputValue()) === "4");
  await checkScreen(stage, "announcement-audience");
  await click("Continue");
  await sees("Of 6 rows");
  await sees("6 recipients. Selected if the recipient’s orders is more than 4.");
  await checkScreen(stage, "announcement-review");
  await click("Start broadcast");
  await page.getByText("It goes to 5 recipients now.").waitFor();
  await confirm();

  const [message] = await until("it is sent", async () => {
    const { messages } = await api("GET", "/v1/outbox?to=buyer5@example.com");
    return messages.length && messages;
  });
  assert.match(JSON.stringify(message), /Hello Buyer 5/);
  await page.getByRole("region", { name: "Results" }).locator(".stat", { hasText: "Sent 5" }).waitFor();
  await checkScreen(stage, "announcement-funnel");
}

require("./stage.cjs")(async (stage) => {
  await createsAKeyThatPromotes(stage);
  await joins(stage, await invitesAndRevokes(stage));
  await opensOnlyTheirOwnTest(stage);
  await broadcasts(stage);
  await announcesToSomeRecipients(stage);
  await greetsTheUsersOfOneApp(stage);
});
