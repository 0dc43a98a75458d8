// From `belfry serve` in an empty folder to a tracked email, in the browser alone. Email goes to a real mail server.
const assert = require("node:assert/strict");
const net = require("node:net");
const { runInEmptyFolder } = require("./empty-folder.cjs");
const { checkScreen } = require("./page-checks.cjs");
const { PASSWORD, until } = require("./stage.cjs");

const { SMTP_URL, IMAP_ADDRESS, IMAP_PASSWORD } = process.env;
const [ADMIN, COLLEAGUE] = ["ann@example.com", "li@example.com"];

/** The newest email of a mailbox, without its quoted-printable encoding, or "" if it has none. */
async function newestEmail(user) {
  const [host, port] = IMAP_ADDRESS.split(":");
  const socket = net.connect(Number(port), host);
  socket.write(`a LOGIN ${user} ${IMAP_PASSWORD}\r\nb SELECT INBOX\r\nc FETCH * BODY.PEEK[]\r\nd LOGOUT\r\n`);
  const transcript = Buffer.concat(await socket.toArray()).toString();
  assert.match(transcript, /^b OK/m);
  const email = /BODY\[\] \{\d+\}\r\n(.*)/s.exec(transcript)?.[1] ?? "";
  return email.replaceAll("=\r\n", "").replace(/=([0-9A-F]{2})/g, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
}

const emailWithSubject = (user, subject) =>
  until(`${user} gets "${subject}"`, async () => {
    const email = await newestEmail(user);
    return email.includes(`Subject: ${subject}`) && email;
  });

async function connectsTheMailServer(admin) {
  const { page, dialog, button, field, submit, rejects, card, click, sees } = admin;
  await card("Get started").getByRole("link", { name: "Providers" }).click();
  await sees("No providers yet");
  await click("Add provider");
  await button(dialog, "SMTP").waitFor();
  await checkScreen(admin, "provider-kinds");
  await button(dialog, "SMTP").click();
  assert.equal(await field("Name").inputValue(), "smtp");
  await field("URL").fill(SMTP_URL.replace("smtp:", "http:"));
  await field("From").fill("Shop <shop@example.com>");
  await rejects("URL", /smtp/);
  await checkScreen(admin, "provider-form");
  assert.equal(await page.getByText("No providers yet").count(), 1);

  await field("URL").fill(SMTP_URL);
  await button(dialog, "More settings").click();
  await field("Connections").fill("many");
  await button(dialog, "More settings").click();
  await rejects("Connections", /Must be a number/);
  await checkScreen(admin, "provider-form-more");
  await field("Connections").fill("2");
  await submit();
  await sees("The check passed");
  await checkScreen(admin, "provider-checked");
}

async function getsATestEmail({ field, submit, click, sees }) {
  await click("Send a test");
  assert.equal(await field("Email address").inputValue(), ADMIN);
  await field("Email address").fill("nobody@example.com");
  await submit("Send a test");
  await sees("Test message: Not delivered");

  await click("Send a test");
  await submit("Send a test");
  await sees("Test message: Accepted by the provider");
  assert.match(await emailWithSubject(ADMIN, "Test from Belfry"), /^From: "?Shop"? <shop@example.com>/m);
  await click("Open the test");
  await sees(/^To a.*@example.com/);
}

async function savesABrandWithTheProvidersAddress({ page, open, click, confirm, sees }) {
  await open("brands/default");
  await page.getByLabel("Name", { exact: true }).fill("Shop");
  await page.getByLabel("Email sender").fill("Shop <shop@example.com>");
  await click("Save brand");
  await confirm("");
  await open("overview");
  await sees("Add your brand: done");
}

async function addsStaging(admin) {
  const { page, dialog, field, submit, rejects, entry, command, choose } = admin;
  await command("Add environment");
  assert.equal(await field("Name").inputValue(), "staging");
  await submit();
  await entry("staging").getByText("Everything goes to the outbox").waitFor();
  await checkScreen(admin, "general-changed");

  await entry("staging").getByRole("button", { name: "Edit" }).click();
  await dialog.getByRole("radio", { name: "Send to an allow list" }).check();
  await rejects("Allowed addresses", /Is required/);
  await field("Allowed addresses").fill("*@example.com, +1202*");
  await checkScreen(admin, "environment-form");
  await submit();
  await entry("staging").getByText("Sends to *@example.com, +1202*.").waitFor();

  await command("Create API key");
  await field("Environment").selectOption("staging");
  await submit("Cancel");
  await choose("Tenant and environment", "default/staging");
  assert.match(page.url(), /#default\/staging\/general$/);
}

/** Returns the link. */
async function invitesAColleague({ page, field, command, confirm, sees }) {
  await command("Invite user");
  await field("Name or email address").fill(COLLEAGUE);
  await field("Role").selectOption({ label: "Product manager" });
  await confirm();
  await sees(`Send this link to ${COLLEAGUE}`);
  return page.getByRole("alert").locator("code").innerText();
}

async function turnsOnTracking(admin) {
  const { page, url, field, submit, rejects, entry, open, click } = admin;
  await open("classes");
  await click("Set public URL");
  await field("Public URL").fill("notify.example.com");
  await rejects("Public URL", /Expected a URL/);
  await field("Public URL").fill(url);
  await submit();
  await page.getByText("Tracking needs the public URL").waitFor({ state: "detached" });
  for (const name of ["Track opens", "Track clicks"]) {
    await entry("marketing").getByRole("switch", { name, checked: false }).click();
    await entry("marketing").getByRole("switch", { name, checked: true }).waitFor();
  }
  assert.equal(await entry("code").getByRole("switch").count(), 0);
}

async function sendsATrackedEmail({ page, url, open, click, enter, act, sees }, invitation) {
  await page.goto(invitation);
  await sees("Your role: Product manager");
  await enter("Password", PASSWORD);
  await page.getByRole("button", { name: `Account: ${COLLEAGUE}` }).waitFor();
  await open("providers");
  await sees("An admin sets providers up");
  assert.equal(await page.locator("main button:enabled:not([aria-haspopup])").count(), 0);

  const field = (label) => page.getByLabel(label, { exact: true });
  await open("new-broadcast");
  await field("Name").fill("Launch");
  await click("Write a new message");
  await page.locator("dialog[open] [type=submit]").click();
  for (const [name, text] of [
    ["Subject", "It is here"],
    ["Body", "[Have a look.](https://shop.example/new)"],
  ]) {
    await page.getByRole("textbox", { name, exact: true }).press("ControlOrMeta+a");
    await page.keyboard.insertText(text);
  }
  await act(/^Publish$/);
  await click("Back to the broadcast");
  await click("Continue");
  const file = { name: "people.csv", mimeType: "text/csv", buffer: Buffer.from(`id,email\nli,${COLLEAGUE}`) };
  await page.getByLabel("Audience file").setInputFiles(file);
  await sees("1 row read");
  await click("Continue");
  // The public URL is on loopback here.
  await field("Start although nobody can unsubscribe").check();
  await act("Start broadcast");

  const email = await emailWithSubject(COLLEAGUE, "It is here");
  const [link, image] = [/<a [^>]*href="([^"]+)"[^>]*>Have a look/, /<img [^>]*src="([^"]+)"/].map((tag) => tag.exec(email)?.[1]);
  for (const tracked of [link, image]) assert(tracked?.startsWith(`${url}/u/`), email);
  assert.equal((await fetch(link, { redirect: "manual" })).headers.get("location"), "https://shop.example/new");
  assert.match((await fetch(image)).headers.get("content-type"), /^image\//);
}

async function addsASenderDomainAndACap(admin) {
  const { field, submit, entry, command, open, click, choose } = admin;
  await command("Add sender domain");
  await field("Domain").fill("mail.acme.example");
  assert.equal(await field("Tenants").inputValue(), "default");
  await submit();
  const dkim = entry("mail-acme-example").getByRole("row", { name: /belfry\._domainkey\.mail\.acme\.example/ });
  await dkim.getByText("Could not check").waitFor();
  const record = await dkim.innerText();
  assert.match(record, /v=DKIM1/);
  await click("Edit mail-acme-example");
  await field("Tenants").fill("*");
  await submit();
  await entry("mail-acme-example").getByText("all tenants").waitFor();
  assert.equal(await dkim.innerText(), record);
  await checkScreen(admin, "senders-added");

  await open("classes");
  await click("Add cap");
  await field("Name").fill("daily");
  await field("Limit").fill("2");
  await field("Window").fill("1d");
  await submit();
  await entry("daily").getByText("It has no effect yet").waitFor();
  await choose("Actions for daily", "Apply to marketing");
  await entry("marketing").getByText("capped by daily").waitFor();
  assert.equal(await entry("marketing").getByRole("switch", { checked: true }).count(), 2);
  await checkScreen(admin, "classes-changed");
}

async function getsATestAlert(admin) {
  const { field, submit, rejects, entry, open, click, sees } = admin;
  await open("alerts");
  await click("Add target");
  await field("Address").fill("nobody");
  await rejects("Address", /email address/);
  await field("Address").fill(ADMIN);
  await checkScreen(admin, "alert-form");
  await submit();
  await entry("ops").getByText(`All alerts to ${ADMIN}, through smtp.`).waitFor();
  await click("Send a test");
  await sees("A test alert was sent to ops");
  await emailWithSubject(ADMIN, "[Belfry] warning: test");
  await checkScreen(admin, "alerts-added");
}

async function replacesTheProvider(admin) {
  const { url, dialog, button, field, submit, rejects, card, command, choose, open, sees } = admin;
  const backup = card("smtp-2");
  await command("Add provider");
  await button(dialog, "SMTP").click();
  await field("URL").fill(SMTP_URL.replace("//", "//shop@"));
  await field("Password").fill("not needed here");
  assert.equal(await field("From").inputValue(), "Shop <shop@example.com>");
  await submit();
  await backup.getByText("The check failed").waitFor();
  await backup.getByText("No channel uses this provider").waitFor();
  await backup.getByText(`${url}/v1/receipts/smtp-2`).waitFor();
  assert.deepEqual(await card("smtp").getByRole("button").filter({ hasText: /\w/ }).allInnerTexts(), ["Send a test"]);
  await checkScreen(admin, "providers-added");

  await choose("Actions for smtp-2", "Edit");
  await field("URL").fill(SMTP_URL);
  await rejects("Password", /given again/);
  await dialog.getByLabel("Remove the saved secret").check();
  await submit();
  await backup.getByText("The check passed").waitFor();
  await button(backup, "Add to Email").click();
  await choose("Actions for smtp-2", "Move up");
  await card("smtp").getByText("smtp-2, then smtp").waitFor();

  await choose("Actions for smtp", "Take out of channel");
  await submit("Take out of channel");
  await card("smtp").getByText("No channel uses this provider").waitFor();
  await choose("Actions for smtp-2", "Delete");
  await dialog.getByText("its messages are then not sent").waitFor();
  await submit("Delete provider");
  await card("smtp").getByText("Email has no provider").waitFor();

  await open("audit");
  for (const action of ["Deleted provider smtp-2", "Saved environment staging", "Sent a test through provider smtp"]) {
    await sees(action);
  }
  await sees("Saved provider smtp-2: changed password, url");
}

void runInEmptyFolder({ admin: ADMIN }, async (admin, openAnotherWindow) => {
  await connectsTheMailServer(admin);
  await getsATestEmail(admin);
  await savesABrandWithTheProvidersAddress(admin);
  await addsStaging(admin);
  const invitation = await invitesAColleague(admin);
  await turnsOnTracking(admin);
  await sendsATrackedEmail(await openAnotherWindow(), invitation);
  await addsASenderDomainAndACap(admin);
  await getsATestAlert(admin);
  await replacesTheProvider(admin);
});
