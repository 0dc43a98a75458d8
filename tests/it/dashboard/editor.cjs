// The template editor and the brand form, used by someone with the editor role, on two nodes with a real mail server.
const assert = require("node:assert/strict");
const fs = require("node:fs");
const net = require("node:net");
const {
  checkScreen,
  downloadsOf,
  inBatches,
  signIn,
  switchToNewUser,
  watchForInjection,
} = require("./page-checks.cjs");
const { createSmtpServer } = require("./smtp-server.cjs");
const XSS_STRINGS = require("./xss-strings.cjs");

const EDITOR = "eve@shop.test";
const PARCEL = {
  "meta.toml": 'description = "A parcel is on its way"\nchannels = ["email", "sms", "push"]\nlocale = "en"\n',
  "subject.txt": "Your parcel has shiped",
  "text.txt": "Hello {{ name }},\n\nIt is on its way.\n\nGoodbye",
  "html.html": '{% extends "_shared/email.html" %}\n{% block content %}<p>Hello {{ name }}</p>{% endblock %}',
  "sms.txt": "Parcel for {{ name }}",
  "push.json": '{"title": "Shipped", "body": "For {{ name }}"}',
  "sample.json": '{"name": "Ada"}',
  "de/subject.txt": "Ihr Paket ist unterwegs",
  "de/text.txt": "Hallo {{ name }}",
};

const mailServer = { messages: [], answer: async () => "250 ok" };
/** Stands for another host. Nothing that the dashboard shows may connect to it. */
const otherHost = { address: "", connections: 0 };

async function settings(listening, folder) {
  fs.mkdirSync(`${folder}/templates/parcel/de`, { recursive: true });
  for (const [path, text] of Object.entries(PARCEL)) fs.writeFileSync(`${folder}/templates/parcel/${path}`, text);
  const counter = net.createServer((socket) => {
    otherHost.connections++;
    socket.destroy();
  });
  otherHost.address = `127.0.0.1:${await listening(counter)}`;
  const smtp = `smtp://127.0.0.1:${await listening(createSmtpServer(mailServer))}`;
  return `channels.email.providers = ["mail"]
    channels.sms.providers = ["outbox"]
    providers.mail = { kind = "smtp", url = "${smtp}", from = "shop@example.com" }
    classes.marketing.track = ["clicks"]
    http.public_url = "https://notify.shop.example"
    senders.acme = { tenants = ["default"], domain = "acme.example", sms = ["Acme"] }`;
}

/** What a user does in the editor on one page. */
function editorOn(page) {
  const button = (name) => page.locator("main").getByRole("button", { name, exact: true });
  const file = (path) =>
    page.getByRole("group", { name: "Files" }).getByRole("button", { name: new RegExp(`^${path}`) });
  const source = (label) => page.getByRole("textbox", { name: label, exact: true });
  const dialog = page.locator("dialog[open]");
  const preview = page.getByRole("region", { name: "Preview" });
  async function replace(label, text) {
    await source(label).focus();
    await page.keyboard.press("ControlOrMeta+a");
    await page.keyboard.insertText(text);
  }
  async function submit() {
    await dialog.getByLabel("Reason").fill("as agreed");
    await page.keyboard.press("Enter");
  }
  return {
    button,
    file,
    source,
    dialog,
    preview,
    replace,
    submit,
    frame: page.frameLocator("iframe"),
    previews: (text) => preview.getByText(text).first().waitFor(),
    edit: (path, text) =>
      file(path)
        .click()
        .then(() => replace(path, text)),
    confirm: () => submit().then(() => dialog.waitFor({ state: "detached" })),
  };
}

async function becomeEditor(stage) {
  await switchToNewUser(stage, EDITOR, "editor");
  await stage.open("overview");
  assert.deepEqual(await downloadsOf(stage.page, "/EditorScreens-"), []);
  await stage.page.evaluate(require("axe-core").source);
}

const acceptedMail = ({ until }, address) =>
  until(`a mail to ${address}`, () =>
    mailServer.messages.find(({ to, reply }) => to === address && reply === "250 ok"),
  );

const parcelTo = (email, more) => ({
  class: "receipt",
  template: "parcel",
  data: { name: "Bo" },
  to: { email },
  ...more,
});

/** Sends the template through a node, and returns the mail that arrives. */
async function mailThrough(stage, url, more) {
  const key = crypto.randomUUID();
  const response = await fetch(`${url}/v1/notifications`, {
    method: "POST",
    headers: { authorization: `Bearer ${stage.KEY}`, "content-type": "application/json", "idempotency-key": key },
    body: JSON.stringify(parcelTo(`${key}@example.com`, more)),
  });
  assert(response.ok, await response.text());
  return acceptedMail(stage, `${key}@example.com`);
}

async function fixesTypo(stage) {
  const { page, api, send, another, until, open, click, sees } = stage;
  const { button, file, source, previews, confirm } = editorOn(page);
  // The first attempt fails, and a pause holds the retry until the fix is published.
  let pause;
  mailServer.answer = async ({ to }) => {
    if (to !== "early@example.com") return "250 ok";
    await (pause ??= api("POST", "/v1/pauses", { what: "group", name: "early", why: "until the fix" }));
    return "451 4.3.0 try again";
  };
  await send(parcelTo("early@example.com", { group: "early" }));
  const firstAttempt = await until("an attempt", () =>
    mailServer.messages.find(({ to }) => to === "early@example.com"),
  );
  const second = await another();
  assert.equal((await mailThrough(stage, second.url)).subject, "Your parcel has shiped");

  await open("editor");
  await click("parcel");
  await sees("This is a folder template. Editing it starts a stored override");
  await previews("Your parcel has shiped");
  assert(await button("Publish").isDisabled());
  await button("Source").click();
  await file("subject.txt").click();
  await source("subject.txt").click();
  for (const key of ["ControlOrMeta+End", "ArrowLeft", "ArrowLeft", "p"]) await page.keyboard.press(key);
  await previews("Your parcel has shipped");
  await checkScreen(stage, "editor");
  await button("Changes").click();
  assert.deepEqual(await page.locator(".diff code").allInnerTexts(), ["subject.txt"]);
  await page.locator(".cm-deletedChunk").getByText("shiped").waitFor();
  await checkScreen(stage, "editor-changes");
  await button("Publish").click();
  await confirm();
  await sees("This stored template overrides the folder template");

  assert.equal((await mailThrough(stage, stage.url)).subject, "Your parcel has shipped");
  await until("the other node has the fix", async () =>
    (await mailThrough(stage, second.url)).subject.endsWith("shipped"),
  );
  mailServer.answer = async () => "250 ok";
  await api("DELETE", `/v1/pauses/${(await pause).id}`);
  assert.equal(firstAttempt.subject, "Your parcel has shiped");
  assert.equal((await acceptedMail(stage, "early@example.com")).raw, firstAttempt.raw);
  second.child.kill("SIGTERM");
}

async function previewsAndTests(stage) {
  const { page, api, open, sees } = stage;
  const { button, file, source, dialog, frame, edit, replace, previews } = editorOn(page);
  await api("PUT", "/v1/brands/north", { name: "Northwind" });
  await open("editor");
  await open("editor/parcel");
  // The dashboard's shortcuts are ordinary characters here.
  await replace("Sample data", '{"name": "');
  await page.keyboard.type('j/k?"}');
  await frame.getByText("Hello j/k?").waitFor();
  await button("Phone").click();
  assert.equal(await page.locator("iframe").evaluate((element) => element.clientWidth), 375);
  await button("Desktop").click();
  assert.equal(await page.locator("iframe").evaluate((element) => element.clientWidth), 680);
  await button("Dark").click();
  const background = await frame.locator("body.page").evaluate((body) => getComputedStyle(body).backgroundColor);
  assert.equal(background, "rgb(20, 23, 28)");
  await page.getByRole("combobox", { name: "Brand" }).selectOption("north");
  await frame.getByText("Northwind").waitFor();
  await file("push.json").click();
  await previews("For j/k?");
  await file("sms.txt").click();
  await previews("1 segment");
  await replace("sms.txt", "x".repeat(161));
  await previews("2 segments");
  await page.getByRole("combobox", { name: "Locale" }).selectOption("de");
  await edit("de/subject.txt", "Noch nicht gespeichert");
  await previews("Noch nicht gespeichert");

  await button("Send me a test").click();
  await dialog.getByRole("button", { name: "Send me a test" }).click();
  assert.equal((await acceptedMail(stage, EDITOR)).subject, "Noch nicht gespeichert");
  await sees(`The test to ${EDITOR} was accepted`);

  // Unsaved edits survive a visit to another screen.
  await open("brands");
  await open("editor/parcel");
  await file("sms.txt").click();
  assert.equal(await source("sms.txt").innerText(), "x".repeat(161));
}

async function showsErrorsAtTheirLine(stage) {
  const { page, api, sees } = stage;
  const { button, file, edit, previews, confirm, dialog } = editorOn(page);
  await edit("text.txt", "one\ntwo\n{% nonsense %}\nfour");
  await previews("Fix the errors");
  await file("sms.txt").click();
  await button("text.txt:3").click();
  await page
    .locator(".source .cm-activeLine", { hasText: "{% nonsense %}" })
    .locator(".cm-lintRange-error")
    .first()
    .waitFor();
  await button("Save draft").click();
  await sees("was not saved, because it does not compile");
  assert.equal((await api("GET", "/v1/templates/parcel/versions")).data.length, 1);
  await checkScreen(stage, "editor-error");

  await edit("text.txt", "one\n{{ carrier }}");
  await button("text.txt:2").first().waitFor();
  await button("Publish").click();
  await dialog.getByText("Warning: it uses carrier").waitFor();
  await dialog.getByText("Error: text.txt: the sample cannot be rendered").waitFor();
  await dialog.getByText("Warning: de/sms.txt: not translated").waitFor();
  assert.equal(await dialog.getByText("has a lint error").count(), 0);
  await dialog.getByText("Messages that are already waiting, such as scheduled ones, keep the old version.").waitFor();
  await confirm();
}

async function warnsBeforePublishing(stage) {
  const { page, api, open } = stage;
  const { button, dialog } = editorOn(page);
  await api("PUT", "/v1/categories/offers", { class: "marketing", titles: { en: "Offers" } });
  const body = `See [https://shop.example/sale](https://shop.example/sale).\n\n${"Read our story. ".repeat(8000)}`;
  const files = {
    "meta.toml": 'description = "A sale."\nchannels = ["email", "sms"]\nlocale = "en"\n',
    "sample.json": "{}",
    "subject.txt": "Our winter sale has started",
    "body.md": body,
    "sms.txt": `It’s ${"very ".repeat(15)}near.`,
    "de/subject.txt": "Der Schlussverkauf hat begonnen",
    "de/body.md": body,
    "de/sms.txt": "Es geht los.",
  };
  await api("PUT", "/v1/templates/risky", { files });
  await open("editor/risky");
  await button("Publish").click();
  for (const text of [/Warning: de\/body.md: .*same/, "Gmail hides", "a tracked link shows a URL", /sms.txt: .*replace ’/])
    await dialog.getByText(text).first().waitFor();
  await checkScreen(stage, "editor-publish-findings");
  await dialog.getByRole("button", { name: "Cancel" }).click();
}

async function previewsInTheSendingClass(stage) {
  const { page, api, open, click } = stage;
  async function hasUnsubscribeLink() {
    const email = page.frameLocator("iframe");
    await email.getByText("Have a look.").last().waitFor();
    return (await email.getByRole("link", { name: "Unsubscribe" }).count()) > 0;
  }
  await stage.publishEmail("tip", { "subject.txt": "A tip", "body.md": "Have a look." });
  const steps = [
    { name: "plain", send: { template: "tip" } },
    { name: "offer", send: { template: "tip", category: "offers" } },
  ];
  await api("PUT", "/v1/workflows/tips", { class: "transactional", steps });
  for (const step of ["plain", "offer"]) {
    await open(`edit-workflow/tips?step=${step}`);
    await click("Edit template");
    assert.equal(await hasUnsubscribeLink(), step === "offer", step);
    assert(await page.getByRole("button", { name: "Save draft" }).isDisabled());
  }
}

async function rollsBack(stage) {
  const { page, url, open, sees } = stage;
  const { button, file, source, confirm } = editorOn(page);
  await button("History").click();
  await button("Compare").click();
  await page.locator(".cm-deletedChunk").getByText("carrier").waitFor();
  await checkScreen(stage, "editor-history");
  await button("Roll back").click();
  await confirm();
  assert.match((await mailThrough(stage, url)).raw, /It is on its way/);
  const steps = [{ name: "notify", send: { channels: ["email"], template: "parcel" } }];
  await stage.api("PUT", "/v1/workflows/parcels", { class: "receipt", steps });
  await open("edit-workflow/parcels");
  await button("Play").click();
  // Play suggests the templates' data, and so is shown only once they have been read.
  await sees("Trigger, with 1 data field");
  await button("Edit").click();
  await button("notify").waitFor();
  assert.deepEqual(await page.locator(".notice").allInnerTexts(), []);
  await stage.publishEmail("winter_sale", { "subject.txt": "Sale", "text.txt": "Sale" });
  await open("templates");
  await page.getByRole("row", { name: /^winter_sale 0 0/ }).waitFor();
  // The editor opens what is live, not the newer version that was rolled back.
  await open("editor");
  assert.doesNotMatch(await page.getByRole("row", { name: /^parcel/ }).innerText(), /newer/);
  await open("editor/parcel");
  await sees("Live: ");
  await file("text.txt").click();
  assert.match(await source("text.txt").innerText(), /It is on its way/);
}

async function twoEditorsConflict(stage) {
  const { page, url, api, sees, PASSWORD } = stage;
  const otherPage = await page.context().browser().newPage();
  const [eve, ada] = [editorOn(page), editorOn(otherPage)];
  await otherPage.goto(`${url}/admin#default/live/editor/parcel`);
  await signIn(otherPage, "ada@shop.test", PASSWORD);
  await ada.button("Source").click();
  await ada.edit("text.txt", PARCEL["text.txt"].replace("Hello", "Dear"));
  await eve.edit("text.txt", PARCEL["text.txt"].replace("Goodbye", "Regards"));
  await otherPage.keyboard.press("ControlOrMeta+s");
  await otherPage.getByText("Saved, not published").waitFor();

  const latestText = async () => (await api("GET", "/v1/templates/parcel?version=latest")).files["text.txt"];
  await eve.button("Save draft").click();
  await sees("ada@shop.test saved another version while you were editing");
  assert.match(await latestText(), /^Dear.*Goodbye/s);
  await checkScreen(stage, "editor-conflict");
  await eve.button("Merge with my edits").click();
  await eve.button("Publish").click();
  await eve.dialog.waitFor();
  assert.match(await latestText(), /^Dear.*Regards/s);

  // The live version changes while Eve's dialog is open.
  await ada.button("History").click();
  await ada.button("Unpublish").click();
  await ada.confirm();
  await eve.submit();
  await eve.dialog.getByText("ada@shop.test changed the live version in the meantime").waitFor();
  assert.equal((await mailThrough(stage, url)).subject, "Your parcel has shiped");
  await eve.dialog.getByRole("button", { name: "Cancel" }).click();
  await eve.button("Publish").click();
  await eve.confirm();
  assert.match((await mailThrough(stage, url)).raw, /Dear Bo.*Regards/s);
  await otherPage.close();
}

async function createsTemplate({ page, api, open }) {
  const { button, dialog, frame, previews, confirm } = editorOn(page);
  await open("editor");
  await button("New template").click();
  await dialog.getByLabel("Name").fill("greeting");
  await page.keyboard.press("Enter");
  await frame.getByText("Write your message here.").waitFor();
  await button("Add a file").click();
  await dialog.getByLabel("Path").fill("sv/subject.txt");
  await page.keyboard.press("Enter");
  await page.getByRole("combobox", { name: "Locale" }).selectOption("sv");
  await previews("Hello Ann Lee");
  await page.locator("[type=file]").setInputFiles({ name: "a.txt", mimeType: "text/plain", buffer: Buffer.from("hi") });
  await page.getByText("To attach this file").waitFor();
  await button("Publish").click();
  await confirm();
  const { origin, files } = await api("GET", "/v1/templates/greeting");
  assert.deepEqual([origin, files["attachments/a.txt"], "sv/subject.txt" in files], ["stored", "aGk=", true]);
}

async function editsBrand(stage) {
  const { page, url, api, open, sees } = stage;
  const { button, source, dialog, frame, previews, confirm } = editorOn(page);
  // Members with these names are masked in the records that an editor sees, but must not be in a brand.
  const data = { recipient: "customer", metadata: { tier: "gold" } };
  await open("brands");
  await button("New brand").click();
  await dialog.getByLabel("Id").fill("acme");
  await page.keyboard.press("Enter");
  await source("Name").fill("Acme");
  await source("Colour").fill("green");
  await sees(/^\s*Colour must/);
  await source("Colour").fill("#0f766e");
  await source("Footer").fill("1 Main Street");
  await source("Custom data").fill(JSON.stringify(data));
  await source("Email sender").fill("hello@other.example");
  await frame.getByText("1 Main Street").waitFor();
  assert.equal(await frame.locator(".accent").evaluate((cell) => cell.style.backgroundColor), "rgb(15, 118, 110)");
  await button("Save brand").click();
  await confirm();
  await sees("correct the marked fields");
  assert.equal(await source("Email sender").getAttribute("aria-invalid"), "true");
  await source("Email sender").fill("hello@acme.example");
  await previews("Acme <hello@acme.example>");
  await button("Save brand").click();
  await confirm();
  await checkScreen(stage, "brand");
  assert.match((await mailThrough(stage, url, { brand: "acme" })).raw, /^From: "?Acme"? <hello@acme.example>/m);

  await open("brands");
  await open("brands/acme");
  await source("Name").fill("Acme Ltd");
  const theirs = { name: "Acme", color: "#0f766e", from: "hello@acme.example", footer: "2 Side Street", data };
  await api("PUT", "/v1/brands/acme", theirs);
  await button("Save brand").click();
  await confirm();
  await sees("someone else changed Footer while");
  await button("Save brand").click();
  await confirm();
  assert.deepEqual(await api("GET", "/v1/brands/acme"), { ...theirs, id: "acme", name: "Acme Ltd" });
  await button("Delete brand").click();
  await confirm();
  assert.deepEqual(
    (await api("GET", "/v1/brands")).data.map(({ id }) => id),
    ["north"],
  );
}

async function templateFieldsStayText({ page, api, open, sees }, strings) {
  const { button, frame, edit, replace, previews } = editorOn(page);
  const attachmentName = strings[0].replaceAll("/", "");
  const files = {
    ...PARCEL,
    "meta.toml": PARCEL["meta.toml"].replace(/".*"/, JSON.stringify(strings.slice(20, 24).join(" "))),
    "subject.txt": "{{ name }}",
    "text.txt": strings.join("\n"),
    "push.json": '{"title": "{{ name }}", "body": "{{ name }}"}',
  };
  const { version } = await api("PUT", "/v1/templates/hostile", { files });
  await api("POST", "/v1/templates/hostile/publish", { version });
  await open("editor");
  await sees(strings[20]);
  await open("editor/hostile");
  await button("Text").click();
  await previews(strings.join("\n"));
  await button("Desktop").click();
  for (const text of inBatches(strings, 20).map((batch) => batch.join(" "))) {
    await replace("Sample data", JSON.stringify({ name: text }));
    for (const channel of ["SMS", "Push", "Email"]) {
      await button(channel).dispatchEvent("click");
      await previews(text);
    }
    await frame.getByText(text).waitFor();
  }
  await edit("html.html", `<p>Still here</p><script>alert(1)</script>${strings.toReversed().join("\n")}`);
  await frame.getByText("Still here").waitFor();
  assert.equal(await page.locator("iframe").getAttribute("sandbox"), "");
  await page
    .locator("[type=file]")
    .setInputFiles({ name: attachmentName, mimeType: "text/plain", buffer: Buffer.from("a") });
  await sees(attachmentName);
  await button("Changes").click();
  await page.locator(".diff").getByText(attachmentName).waitFor();
  await button("Start again from the live version").click();
  await page.locator("dialog[open]").getByRole("button", { name: "Discard my edits" }).click();
  await edit("text.txt", `{% include ${JSON.stringify(strings[1])} %}`);
  await page.getByRole("list", { name: "Problems" }).getByText("=alert(1) evil>").first().waitFor();
}

async function brandFieldsStayText({ page, api, open, sees, until }, strings) {
  const { button, source, frame, previews } = editorOn(page);
  for (const batch of inBatches([...strings.entries()], 25))
    await Promise.all(batch.map(([index, name]) => api("PUT", `/v1/brands/x${index}`, { name })));
  await open("brands");
  await button("Next").waitFor();
  const firstPage = await page.locator("tbody a").allTextContents();
  assert(firstPage.filter((name) => strings.includes(name)).length >= 99);
  await open("editor/parcel");
  const options = page.getByRole("combobox", { name: "Brand" }).locator("option");
  await until("all brands are offered", async () => (await options.count()) === strings.length + 2);
  const offered = await options.allTextContents();
  for (const [index, name] of strings.entries()) assert(offered.includes(`${name} (x${index})`), name);

  await open("brands/x0");
  await source("Logo URL").fill(`https://${otherHost.address}/logo.png`);
  await previews("Load images");
  await source("Custom data").fill(JSON.stringify({ [strings[20]]: strings.slice(20, 60) }));
  for (const batch of inBatches(strings, 12)) {
    await source("Name").fill(batch[0]);
    await source("Footer").fill(batch.join(" "));
    await frame.getByText(batch.join(" ")).waitFor();
    await previews(`Welcome to ${batch[0]}`);
    assert.equal(await frame.locator("[evil]").count(), 0);
  }
  for (const label of ["Logo URL", "Colour", "Email sender", "Reply-to address", "SMS sender", "Custom data"]) {
    await source(label).fill(strings[20]);
    await page.locator("[aria-invalid=true]").and(source(label)).waitFor();
  }
  await sees("Custom data is not valid JSON");
}

async function hostileTextStaysText(stage) {
  const { page } = stage;
  const strings = XSS_STRINGS.map((text) => text.replace(/evil\.test/i, otherHost.address));
  const assertNothingInjected = await watchForInjection(page);
  // A small window takes less time to draw.
  await page.setViewportSize({ width: 1280, height: 300 });
  await templateFieldsStayText(stage, strings);
  await brandFieldsStayText(stage, strings);
  await assertNothingInjected();
  assert.equal(otherHost.connections, 0);
}

require("./stage.cjs")(async (stage) => {
  for (const step of [
    becomeEditor,
    fixesTypo,
    previewsAndTests,
    showsErrorsAtTheirLine,
    rollsBack,
    twoEditorsConflict,
    createsTemplate,
    editsBrand,
    warnsBeforePublishing,
    previewsInTheSendingClass,
    hostileTextStaysText,
  ])
    await step(stage);
}, settings);
