// Imports and broadcasts to a file that Excel saved in Windows-1250.
const assert = require("node:assert/strict");
const { checkScreen } = require("./page-checks.cjs");

// Each character stands for one byte.
const ROWS = [
  "id;email;name",
  "kim;kim@shop.test;Kim Lee",
  "antonin;antonin@shop.test;Anton\xedn Dvo\xf8\xe1k",
  "lech;lech@shop.test;Lech Wa\xb3\xeasa",
];
const fileOf = (text, encoding) => ({ name: "people.csv", mimeType: "text/csv", buffer: Buffer.from(text, encoding) });
const FILE = fileOf(ROWS.join("\r\n"), "latin1");

/** Chooses a wrong encoding, an impossible one and the right one, and applies that. */
async function chooseEncoding(stage, screen) {
  const { page, click, sees } = stage;
  const select = page.getByLabel("Encoding of the file");
  const apply = page.getByRole("button", { name: "Apply and check" });
  const preview = page.getByRole("group", { name: "Lines with special characters" });
  await sees("Choose how to read the letters in this file");
  assert.deepEqual([await select.inputValue(), await apply.isDisabled()], ["", true]);
  await checkScreen(stage, `${screen}-encoding-question`);

  await select.selectOption("windows-1252");
  await preview.getByText("Antonín Dvoøák").waitFor();
  await select.selectOption("euc-kr");
  await click("Apply and check");
  await sees("The file cannot be read in this encoding");
  assert(await apply.isDisabled());

  await select.selectOption("windows-1250");
  await preview.getByText("Antonín Dvořák").waitFor();
  assert.deepEqual(await preview.getByRole("cell").allInnerTexts(), [
    "3",
    "antonin;antonin@shop.test;Antonín Dvořák",
    "4",
    "lech;lech@shop.test;Lech Wałęsa",
  ]);
  await checkScreen(stage, `${screen}-encoding-preview`);
  await click("Apply and check");
}

async function importsTheChosenLetters(stage) {
  const { page, api, open, click, sees, confirm } = stage;
  const fileInput = page.getByLabel("File of recipients");
  await open("import-recipients");
  // The byte order mark says UTF-8, so no other encoding can be chosen.
  await fileInput.setInputFiles(fileOf(`\xef\xbb\xbf${ROWS.join("\n")}`, "latin1"));
  await sees("Line 3 is not UTF-8");
  assert.equal(await page.getByLabel("Encoding of the file").count(), 0);

  await fileInput.setInputFiles(FILE);
  await chooseEncoding(stage, "import");
  await click("Import 3 rows");
  await confirm("");
  await page.locator(".stat", { hasText: "Added 3" }).waitFor();
  assert.equal((await api("GET", "/v1/recipients/antonin")).name, "Antonín Dvořák");
}

async function broadcastsTheChosenLetters(stage) {
  const { page, open, click, sees, publishEmail } = stage;
  const fileInput = page.getByLabel("Audience file");
  await publishEmail("news", { "subject.txt": "Hello {{ name }}", "text.txt": "News", "sample.json": '{"name": "A"}' });
  await open("new-broadcast");
  await page.getByLabel("Name", { exact: true }).fill("News");
  await page.getByLabel("Template", { exact: true }).selectOption("news");
  await click("Continue");
  await fileInput.setInputFiles(FILE);
  await sees("Choose how to read the letters in this file");
  await fileInput.setInputFiles(fileOf("email,name\nayse@shop.test,Ayşe\n", "utf8"));
  await sees("1 row read");
  assert.equal(await page.getByLabel("Encoding of the file").count(), 0);

  await fileInput.setInputFiles(FILE);
  await chooseEncoding(stage, "broadcast");
  await sees("3 rows read");
  await stage.picture("broadcast-encoding-applied");
  await click("Continue");
  await click("Row 3");
  await sees("Hello Antonín Dvořák");
}

require("./stage.cjs")(async (stage) => {
  await importsTheChosenLetters(stage);
  await broadcastsTheChosenLetters(stage);
});
