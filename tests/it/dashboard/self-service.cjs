// An admin sets up Web Push, origins, SMS, the public URL and a sender domain, in the browser alone.
const assert = require("node:assert/strict");
const crypto = require("node:crypto");
const dgram = require("node:dgram");
const { once } = require("node:events");
const net = require("node:net");
const { readFileSync } = require("node:fs");
const { runInEmptyFolder } = require("./empty-folder.cjs");
const { checkScreen } = require("./page-checks.cjs");
const { folder } = require("./stage.cjs");

const APP = "https://app.shop.example";
const DNS_HEADER_BYTES = 12;
const SERVER_FAILURE = Symbol("SERVFAIL");

function questionName(query) {
  const labels = [];
  for (let offset = DNS_HEADER_BYTES; query[offset]; offset += query[offset] + 1) {
    labels.push(query.toString("ascii", offset + 1, offset + 1 + query[offset]));
  }
  return labels.join(".");
}

/** A TXT record for the question's name. */
function txtRecord(text) {
  const data = Buffer.concat(text.match(/.{1,255}/g).flatMap((part) => [Buffer.of(part.length), Buffer.from(part)]));
  return Buffer.concat([Buffer.of(0xc0, 12, 0, 16, 0, 1, 0, 0, 0, 60, data.length >> 8, data.length & 0xff), data]);
}

/** A DNS server on loopback. `zone` maps a name to its TXT record or to `SERVER_FAILURE`. */
async function startDnsServer(zone) {
  const socket = dgram.createSocket("udp4", (query, client) => {
    const answer = zone.get(questionName(query));
    const hasRecord = typeof answer === "string";
    const response = Buffer.concat(hasRecord ? [query, txtRecord(answer)] : [query]);
    response.writeUInt16BE(answer === SERVER_FAILURE ? 0x8182 : 0x8180, 2);
    response.writeUInt16BE(Number(hasRecord), 6);
    socket.send(response, client.port, client.address);
  });
  await once(socket.bind(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${socket.address().port}`;
}

/** Stands for every provider's server. It closes each connection, so their checks fail at once. */
async function startClosingServer() {
  const server = net.createServer((socket) => socket.destroy());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${server.address().port}`;
}

async function chooseProviderKind({ dialog, button, open, click }, group, kind) {
  await open("providers");
  await click("Add provider");
  await button(dialog.getByRole("group", { name: group, exact: true }), kind).click();
}

async function addsWebPush(admin) {
  const { dialog, button, field, submit, card, sees } = admin;
  await chooseProviderKind(admin, "Push", "Web Push");
  await field("Subject").fill("mailto:ops@shop.example");
  await submit();
  await sees("The check passed");
  const publicKey = card("web_push").locator("dd code");
  const key = await publicKey.innerText();
  const algorithm = { name: "ECDSA", namedCurve: "P-256" };
  await crypto.subtle.importKey("raw", Buffer.from(key, "base64url"), algorithm, false, ["verify"]);
  await checkScreen(admin, "web-push-added");

  await admin.choose("Actions for web_push", "Edit");
  await field("Subject").fill("mailto:push@shop.example");
  await dialog.getByLabel("Remove the saved secret").check();
  await button(dialog, "Save").click();
  await dialog.getByText("Cannot be removed").waitFor();
  await dialog.getByLabel("Remove the saved secret").uncheck();
  await submit();
  await admin.page.reload();
  assert.equal(await publicKey.innerText(), key);
}

async function allowsAnOrigin(admin) {
  const { url, field, submit, rejects, card, click } = admin;
  const allowedOrigin = async () => {
    const response = await fetch(`${url}/v1/preferences/ann`, { method: "OPTIONS", headers: { origin: APP } });
    return response.headers.get("access-control-allow-origin");
  };
  assert.equal(await allowedOrigin(), null);
  await click("allowed origins");
  await click("Add origins");
  await field("Origins").fill("https://*.shop.example");
  await rejects("Origins", /has a wildcard/);
  await field("Origins").fill(`${APP}/inbox`);
  await rejects("Origins", /without a path; use https:\/\/app\.shop\.example\./);
  await field("Origins").fill(`${await suggestionOf(field("Origins"))}, ${APP}`);
  await submit();
  await card("Allowed origins").getByText(APP).waitFor();
  assert.equal(await allowedOrigin(), APP);
  await checkScreen(admin, "origins-added");

  await click("Remove the allowed origins");
  await submit("Remove");
  await card("Allowed origins").getByText("None").waitFor();
  assert.equal(await allowedOrigin(), null);
  await admin.open("audit");
  await admin.sees("Deleted the allowed origins");
}

const suggestionOf = async (field) => (await field.getAttribute("placeholder")).replace("e.g. ", "");

async function followsTheCountriesHint(admin, server) {
  const { page, dialog, button, field, submit } = admin;
  await chooseProviderKind(admin, "SMS", "Twilio");
  for (const label of ["Account SID", "From"]) await field(label).fill(await suggestionOf(field(label)));
  await field("Auth token").fill("a-token");
  const hint = await page.locator(`#${await field("Countries").getAttribute("aria-describedby")}`).innerText();
  await field("Countries").fill(/(\S+) allows all/.exec(hint)[1]);
  await button(dialog, "More settings").click();
  await field("URL").fill(`http://${server}`);
  await submit();
  await admin.choose("Actions for twilio", "Edit");
  assert.equal(await field("Countries").inputValue(), "*");
  await submit("Cancel");
}

async function setsThePublicUrl(admin, server) {
  const { url, field, submit, card, open, click } = admin;
  await chooseProviderKind(admin, "Email", "SMTP");
  await field("URL").fill(`smtp://${server}`);
  await field("From").fill("shop@shop.example");
  await submit();
  const apiKey = readFileSync(`${folder}/.belfry/api-key`, "utf8").trim();
  const offer = { class: "marketing", to: { email: "bo@example.com" }, content: { subject: "Sale", text: "Now." } };
  const response = await fetch(`${url}/v1/notifications`, {
    method: "POST",
    headers: { authorization: `Bearer ${apiKey}`, "content-type": "application/json", "idempotency-key": "sale" },
    body: JSON.stringify(offer),
  });
  assert.match(await response.text(), /http.public_url is not set/);
  await open("general");
  await card("Public URL").getByText("Not set").waitFor();
  await click("Set public URL");
  await field("Public URL").fill(await suggestionOf(field("Public URL")));
  await submit();
  await card("Public URL").getByText("Not set").waitFor({ state: "detached" });
}

async function publishesDnsRecords(admin, zone) {
  const { field, submit, entry, command, click, sees } = admin;
  const [dkimName, dmarcName] = ["belfry._domainkey.shop.example", "_dmarc.shop.example"];
  const row = (name) => entry("shop-example").getByRole("row", { name });
  const shows = async (dkim, dmarc) => {
    await row(dkimName).getByText(dkim, { exact: true }).waitFor();
    await row(dmarcName).getByText(dmarc, { exact: true }).waitFor();
  };
  await command("Add sender domain");
  await field("Domain").fill("shop.example");
  await submit();
  await shows("Missing", "Missing");

  const value = await row(dkimName).getByText("v=DKIM1").innerText();
  zone.set(dkimName, `${value.slice(0, 80)}<b evil>`).set(dmarcName, SERVER_FAILURE);
  await click("Check again");
  await shows("Different", "Could not check");
  await sees("<b evil>");
  await checkScreen(admin, "sender-problems");

  zone.set(dkimName, value).set(dmarcName, "v=DMARC1; p=reject");
  await click("Check again");
  await shows("Found", "Found");
  await sees("Every record is published");
}

async function main() {
  const zone = new Map();
  const dnsServers = [await startDnsServer(zone)];
  const server = await startClosingServer();
  await runInEmptyFolder({ admin: "ann@shop.example", dnsServers }, async (admin) => {
    await admin.card("Get started").waitFor();
    await addsWebPush(admin);
    await allowsAnOrigin(admin);
    await followsTheCountriesHint(admin, server);
    await setsThePublicUrl(admin, server);
    await publishesDnsRecords(admin, zone);
  });
}

void main();
