// The review and the results of a broadcast that goes through a rate-limited relay, on a server without a public URL.
const assert = require("node:assert/strict");
const { checkScreen } = require("./page-checks.cjs");
const { createSmtpServer } = require("./smtp-server.cjs");

const ROWS = ["email,First Name,City", "ann@example.com,Ann,Lund", "bob@example.com,,Ystad", "cat@example.com,Cat,"];
const mailServer = {
  messages: [],
  answer: async ({ to }) => (to.startsWith("cat") ? "452 4.2.2 mailbox full" : "250 ok"),
};

const settings = async (listening) => `channels.email.providers = ["relay"]
  providers.relay.kind = "smtp"
  providers.relay.from = "news@shop.example"
  providers.relay.url = "smtp://127.0.0.1:${await listening(createSmtpServer(mailServer))}"
  providers.relay.rate_limit = { rate = 1, per = "1s" }
  channels.sms.providers = ["outbox"]
  classes.marketing.expiry = "30s"`;

async function reviews(stage) {
  const { page, sees, click, open, act } = stage;
  await stage.publishEmail("news", {
    "subject.txt": 'Hello {{ first_name|default("there") }}',
    "body.md": "We have opened in {{ city }}.",
    "sample.json": '{"first_name": "Ann", "city": "Lund"}',
  });
  await open("new-broadcast");
  await page.getByLabel("Name", { exact: true }).fill("Opening");
  await page.getByLabel("Template", { exact: true }).selectOption("news");
  await click("Continue");
  const file = { name: "people.csv", mimeType: "text/csv", buffer: Buffer.from(ROWS.join("\n")) };
  await page.getByLabel("Audience file").setInputFiles(file);
  await sees("3 rows read");
  const [sample] = await Promise.all([page.waitForResponse(/\/sample$/), click("Continue")]);
  assert.deepEqual([...new Set((await sample.text()).match(/\/u\/[\w-]+/g))], ["/u/sample"]);

  await sees("1 message would show a gap");
  await page.getByRole("row", { name: /^Row 4 .*City.* has no value/ }).waitFor();
  await sees("at the rate limit of relay");
  await sees("Recipients cannot open the unsubscribe link");
  assert(await page.getByRole("button", { name: "Start broadcast" }).isDisabled());
  await checkScreen(stage, "broadcast-review-warnings");
  await page.getByLabel("Start although nobody can unsubscribe").check();
  await act("Start broadcast");
}

async function countsResults(stage) {
  const { page, sees, click } = stage;
  const results = page.getByRole("region", { name: "Results" });
  for (const figure of ["Sent 2", "Missed 1", "Opened – Not tracked", "Clicked – Not tracked", "Unsubscribed 0%"])
    await results.locator(".stat", { hasText: figure }).waitFor();
  assert.equal(mailServer.messages.findLast(({ to }) => to.startsWith("bob")).subject, "Hello there");
  assert.doesNotMatch(await results.innerText(), /Delivered/, "SMTP confirms no delivery");
  await sees("From a file.");
  await click("Advanced");
  await page.locator(".stat", { hasText: "Messages created 3" }).waitFor();
  await checkScreen(stage, "broadcast-results");
  await click("View failures");
  await page.getByRole("heading", { name: "Activity" }).waitFor();
  await sees("cat@example.com");
  const rows = await page.locator("tbody tr").allInnerTexts();
  assert(rows.length === 1 && rows[0].includes("Expired"), rows.join("\n"));
}

require("./stage.cjs")(async (stage) => {
  await reviews(stage);
  await countsResults(stage);
}, settings);
