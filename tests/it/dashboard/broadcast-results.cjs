// The review and the results of a broadcast that goes through a rate-limited relay, on a server whose public URL is local.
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
  http.public_url = "http://localhost:8090"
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

// Only a broadcast of more than 10,000 messages is counted in part, so the test enlarges the responses.
async function givesTheTotalsOfALargeBroadcast(stage) {
  const { page, open, click, sees } = stage;
  const patch = (path, change) =>
    page.route(path, async (route) => {
      const json = await (await route.fetch()).json();
      change(json);
      await route.fulfill({ json });
    });
  await patch(/\/v1\/broadcasts\/\w+$/, ({ progress }) => (progress.accepted = 12_000));
  await patch(/\/results$/, (json) => Object.assign(json, { sent: 9999, totals: { sent: 11_500 }, next_cursor: "x" }));
  await patch(/\/v1\/engagement\?/, ({ totals }) => (totals.sent = 0));
  await open("broadcasts");
  await click("Opening");
  await page.locator(".stat", { hasText: "Sent 11,500" }).waitFor();
  await sees("Of all 12,000 messages, 500 were not sent, or not yet.");
  await checkScreen(stage, "broadcast-large");
  await page.unrouteAll({ behavior: "wait" });
}

async function warnsOfCostlyTextsAndUserIds(stage) {
  const { page, api, sees, click, open } = stage;
  await api("PUT", "/v1/recipients/u-1", { name: "Una" });
  await stage.publishEmail("notice", {
    "meta.toml": 'description = "A text."\nchannels = ["sms"]\nlocale = "en"\n',
    "sms.txt": `It’s ${"very ".repeat(15)}near.`,
  });
  await open("new-broadcast");
  await page.getByLabel("Name", { exact: true }).fill("Notice");
  await page.getByLabel("SMS", { exact: true }).check();
  await page.getByLabel("Template", { exact: true }).selectOption("notice");
  await click("Continue");
  const buffer = Buffer.from("id,phone\nu-1,+12025550111\nu-2,+12025550112");
  await page.getByLabel("Audience file").setInputFiles({ name: "people.csv", mimeType: "text/csv", buffer });
  await sees("2 rows read");
  await click("Continue");
  await sees("holds the ids of stored recipients");
  await sees(/For some rows, .*Replace it/);
  assert.match(await page.getByRole("region", { name: "Dry run" }).innerText(), /SMS segments\s+4/);
  assert.equal(await page.getByRole("button", { name: "Dismiss the warnings" }).count(), 0);
  const start = page.getByRole("button", { name: "Start broadcast" });
  assert(await start.isDisabled());
  await checkScreen(stage, "broadcast-review-sms");
  await page.getByLabel("these people’s preferences may not apply").check();
  assert(await start.isEnabled());
}

require("./stage.cjs")(async (stage) => {
  await reviews(stage);
  await countsResults(stage);
  await givesTheTotalsOfALargeBroadcast(stage);
  await warnsOfCostlyTextsAndUserIds(stage);
}, settings);
