// Imports a file of recipients that has no IDs, an unclear consent value and an invalid row.
const assert = require("node:assert/strict");
const { checkScreen } = require("./page-checks.cjs");

const ROWS = [
  "E-mail;Full name;Plan;Subscribed;Password",
  "kim@shop.test;Kim Öberg;pro;yes;secret",
  "lee@shop.test;Lee Park;free;no;secret",
  "max@shop.test;Max Roth;pro;perhaps;secret",
  "nobody;No Body;pro;yes;secret",
];

require("./stage.cjs")(async (stage) => {
  const { page, api, open, click, sees, confirm } = stage;
  const field = (label) => page.getByLabel(label, { exact: true });
  await open("recipients");
  await click("Import");
  const file = { name: "people.csv", mimeType: "text/csv", buffer: Buffer.from(ROWS.join("\r\n")) };
  await page.getByLabel("File of recipients").setInputFiles(file);
  await sees("Each recipient needs the ID");
  await checkScreen(stage, "import-without-ids");
  await field("Heading of the column").fill("E-mail");
  await click("Apply and check");
  await sees("To continue, answer the questions above");
  assert(await page.getByRole("button", { name: "Import 4 rows" }).isDisabled());
  assert.equal(await field("Read Full name as").inputValue(), "name");
  await field("Read Plan as").selectOption("attribute");
  await checkScreen(stage, "import-questions");
  await field("Rows whose Subscribed is perhaps").selectOption("skip");
  await click("Apply and check");
  await click("Import 4 rows");
  await confirm("");
  for (const figure of ["Added 3", "Opted out 2", "Invalid 1"]) await page.locator(".stat", { hasText: figure }).waitFor();
  await page.getByRole("row", { name: /^Row 5 Email/ }).waitFor();
  await sees("Not imported: Password");
  assert.doesNotMatch(await page.locator("main").innerText(), /--/);
  await checkScreen(stage, "import-report");

  const { name, attributes } = await api("GET", "/v1/recipients/kim@shop.test");
  assert.deepEqual([name, attributes], ["Kim Öberg", { Plan: "pro" }]);
  await open("audit");
  await sees("Imported a file of recipients");
});
