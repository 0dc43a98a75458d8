// An editor writes a template in plain fields, and changes one that was written by hand.
const assert = require("node:assert/strict");
const { checkScreen, switchToNewUser, watchForInjection } = require("./page-checks.cjs");

const AWKWARD = 'Say "hi" in C:\\new\n<i evil>twice</i>';

function wordingOn({ page, confirm }) {
  const dialog = page.locator("dialog[open]");
  const field = (name) => page.getByRole("textbox", { name, exact: true });
  const press = (name, scope = page) => scope.getByRole("button", { name, exact: true }).click();
  return {
    dialog,
    field,
    press,
    frame: page.frameLocator("iframe"),
    previews: (text) => page.getByRole("region", { name: "Preview" }).getByText(text).first().waitFor(),
    openTab: (name) => page.getByRole("group", { name: "Channels" }).getByRole("button", { name }).click(),
    isInvalid: (name) => field(name).and(page.locator("[aria-invalid=true]")).waitFor(),
    publish: () => press("Publish").then(() => confirm()),
    async write(name, text) {
      await field(name).press("ControlOrMeta+a");
      await page.keyboard.insertText(text);
    },
    async pick(name, option) {
      await press(`Variable for ${name}`);
      await page.getByRole("option", { name: option }).first().click();
      await page.getByRole("listbox").waitFor({ state: "detached" });
    },
    async submit(values) {
      for (const [label, value] of Object.entries(values)) await dialog.getByLabel(label).fill(value);
      await dialog.locator("[type=submit]").click();
      await dialog.waitFor({ state: "detached" });
    },
  };
}

async function writesAnEmail(stage) {
  const { page, open, sees, picture } = stage;
  const { field, press, write, pick, submit, frame, previews, isInvalid } = wordingOn(stage);
  await open("editor");
  await press("New template");
  await submit({ Name: "trial" });
  await write("Subject", "Welcome, ");
  await pick("Subject", "Recipient name");
  await previews("Welcome, Ann Lee");

  const bodyLines = () => field("Body").locator(".cm-line").allTextContents();
  await write("Body", "One\n\nTwo");
  await field("Body").press("ControlOrMeta+a");
  await press("Numbered list");
  await field("Body").press("ControlOrMeta+End");
  await press("Image");
  assert.deepEqual(await bodyLines(), ["1. One", "", "2. Two![Description](https://)"]);

  await write("Body", "Your trial has started");
  await press("Heading");
  await page.keyboard.insertText("\n\nYou are on ");
  await press("Bold");
  await pick("Body", "New variable");
  await submit({ Name: "plan", "Sample value": "Team", Fallback: "Free" });
  await frame.locator("strong").getByText("Team").waitFor();
  await frame.getByRole("heading", { name: "Your trial has started" }).waitFor();
  await field("Body").press("ControlOrMeta+End");
  await page.keyboard.type(", thanks to {{");
  // The list is open while the name is typed, and must accept a click right after the last key.
  await page.getByRole("option", { name: "Recipient name" }).waitFor();
  await page.keyboard.type("actor");
  await page.getByRole("option", { name: "Actor names" }).click();
  await page.keyboard.press("Backspace");
  await pick("Body", "Actor name");
  await frame.getByText("thanks to Maya Patel").waitFor();

  await write("Button label", "Get started");
  await sees("The button needs a link.");
  await isInvalid("Button link");
  await write("Button link", "{{ url }}");
  await sees("“url” has no sample value.");
  assert.equal(await field("Body").getAttribute("aria-invalid"), "false");
  await picture("wording-error");
  await press("Add one");
  await submit({ "Sample value": "https://shop.test/start" });
  await frame.getByRole("link", { name: "Get started" }).waitFor();
  await press("Sample values (2)");
  await field("plan").fill("Business");
  await frame.getByText("Business").last().waitFor();
  await checkScreen(stage, "wording");
  await press("Variable for Body");
  await checkScreen(stage, "wording-variables");
  await page.keyboard.press("Escape");
}

async function addsChannelsAndALanguage(stage) {
  const { page, choose, sees, picture } = stage;
  const { press, write, pick, submit, previews, isInvalid, openTab, publish } = wordingOn(stage);
  await choose("Add a channel", "SMS");
  await previews("1 segment");
  await choose("Remove a channel", "Remove SMS");
  await submit({});
  await choose("Add a channel", "Inbox");
  await write("Body", AWKWARD);
  await write("Title", '"{{ plan');
  await isInvalid("Title");
  await sees("A tag is not closed");
  await page.keyboard.type('|default("Free") }}" is ready');
  await write("Button label", "Show me");
  await previews('"Business" is ready');
  await previews("Show me");
  await picture("wording-inbox");

  await press("Add a language");
  await submit({ "Language code": "DE" });
  await openTab("Email");
  await write("Subject", "Willkommen, ");
  await pick("Subject", "Recipient attribute");
  await submit({ Name: "title", Fallback: "Gast" });
  await previews("Willkommen,");
  await publish();
}

async function sendsWhatWasWritten({ api, send, until }) {
  const { files } = await api("GET", "/v1/templates/trial");
  assert.deepEqual(
    [files["de/subject.txt"], files["sms.txt"]],
    ['Willkommen, {{ belfry.recipient.attributes.title|default("Gast") }}\n', undefined],
  );
  // Without a name, an actor or a plan, each fallback applies.
  const to = { recipient: "nameless", email: "nameless@example.com" };
  await send({
    class: "receipt",
    template: "trial",
    channels: ["email", "inbox"],
    to,
    data: { url: "https://a.test/" },
  });
  const [email] = (await api("GET", `/v1/outbox?to=${to.email}&wait=30`)).messages;
  assert.match(email.message.subject, /^Welcome, there$/);
  assert.match(email.message.html, /Free<\/strong>, thanks to Someone/);
  const { content } = await until("an inbox message", async () => (await api("GET", "/v1/inbox/nameless")).data[0]);
  const actions = [{ id: "open", title: "Show me" }];
  assert.deepEqual(content, { title: '"Free" is ready', body: AWKWARD, sound: "default", actions });
}

async function addsWhatsAppAndSlack(stage) {
  const { page, api, choose, picture } = stage;
  const { press, write, submit, previews, publish } = wordingOn(stage);
  await stage.open("editor");
  await press("New template");
  await submit({ Name: "shipped" });
  await choose("Add a channel", "WhatsApp");
  await press("Use free text");
  await submit({});
  await write("Message", AWKWARD);
  await previews("<i evil>twice</i>");
  await press("Use an approved template");
  await submit({});
  await write("Template name", "order_shipped");
  await write("Parameters", "{{ belfry.recipient.name }}\n1042");
  await previews("{{2}}");
  await picture("wording-whatsapp");
  await choose("Add a channel", "Chat");
  await press("Add a Slack layout");
  await page.locator(".post .heading").getByText("Hello Ann Lee").waitFor();
  await picture("wording-slack");
  await press("Wording");
  await publish();
  assert.deepEqual(JSON.parse((await api("GET", "/v1/templates/shipped")).files["whatsapp.json"]), {
    template: "order_shipped",
    language: "en_US",
    parameters: ["{{ belfry.recipient.name }}", "1042"],
  });
}

async function keepsHandWrittenSource(stage) {
  const { api, open, sees, picture } = stage;
  const { field, press, write, submit, frame, openTab, publish } = wordingOn(stage);
  const before = (await api("GET", "/v1/templates/order_shipped")).files;
  await open("editor/order_shipped");
  await sees("written in HTML");
  await picture("wording-html");
  await openTab("Push");
  await write("Title", "On its way");
  await publish();
  assert.deepEqual((await api("GET", "/v1/templates/order_shipped")).files, {
    ...before,
    "push.json": before["push.json"].replace("Your order is on its way", "On its way"),
  });

  await openTab("Email");
  await press("Open the HTML");
  await press("subject.txt");
  await write("subject.txt", "From the source");
  await press("Wording");
  await field("Subject").getByText("From the source").waitFor();
  await press("Switch to Markdown");
  await submit({});
  await write("Body", "Now *Markdown*");
  await frame.locator("em").getByText("Markdown").waitFor();
}

require("./stage.cjs")(async (stage) => {
  await switchToNewUser(stage, "eve@shop.test", "editor");
  const assertNoInjection = await watchForInjection(stage.page);
  await writesAnEmail(stage);
  await addsChannelsAndALanguage(stage);
  await sendsWhatWasWritten(stage);
  await addsWhatsAppAndSlack(stage);
  await keepsHandWrittenSource(stage);
  await assertNoInjection();
}, 'channels.inbox.providers = ["bell"]\nproviders.bell.kind = "inbox"');
