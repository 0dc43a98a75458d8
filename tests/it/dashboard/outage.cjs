// An operator finishes an outage from the overview: an SMS gateway answers 503, and its backup is in no channel.
const assert = require("node:assert/strict");
const { createServer } = require("node:http");
const { checkScreen, switchToNewUser } = require("./page-checks.cjs");

const gateway = { accepted: [], failed: [], isDown: true };
const server = createServer(async (request, response) => {
  const name = request.url.slice(1);
  const { text } = JSON.parse(Buffer.concat(await request.toArray()));
  if (name === "primary" && gateway.isDown) {
    gateway.failed.push(text);
    return response.writeHead(503).end("the gateway is down");
  }
  response.end(JSON.stringify({ id: `SM${gateway.accepted.push(`${name} ${text}`)}` }));
});

const provider = (name) =>
  `providers.${name} = { kind = "http_sms", url = "http://127.0.0.1:${server.address().port}/${name}", body = { to = "{to}", text = "{text}" }, id_pointer = "/id", from = "Shop", countries = ["US"] }`;

async function settings(listening) {
  await listening(server);
  return `channels.sms.providers = ["primary"]
    ${provider("primary")}
    ${provider("backup")}
    classes.transactional.retry = { base = "1h", cap = "1h" }`;
}

const sms = (text, className = "transactional") => ({
  class: className,
  channels: ["sms"],
  to: { phone: "+12025550122" },
  content: { sms: text },
});
const issueOf = (page) => page.getByRole("list", { name: "Needs attention" }).locator("li", { hasText: "primary" }).first();

/** Returns the texts that have had a call, so that they may have arrived. */
async function beginsTheOutage({ api, send, until }) {
  const texts = ["a", "b", "c", "d"];
  for (const text of texts) {
    const id = await send(sms(text));
    const read = async () => (await api("GET", `/v1/notifications/${id}`)).deliveries[0];
    await until("its call has failed", async () => gateway.failed.includes(text) && (await read()).state !== "sending");
  }
  await send(sms("at most once", "marketing"));
  return texts;
}

async function switchesFromTheBanner(stage, unconfirmed) {
  const { page, open, send, until, confirm, sees } = stage;
  await open("overview");
  await issueOf(page).getByText(/Provider primary is (failing|stopped).* 4 messages are waiting/).waitFor();
  await page.locator(".stat", { hasText: "10 for a provider that is down" }).waitFor();
  await checkScreen(stage, "overview-outage");
  await issueOf(page).getByRole("button", { name: "Switch to backup" }).click();
  const dialog = page.locator("dialog[open]");
  await dialog.getByText("0 waiting messages move. 4 stay with primary because an earlier call may have arrived.").waitFor();
  await checkScreen(stage, "divert-dialog");
  await confirm("the gateway is down");
  await sees("primary is diverted");

  await send(sms("new"));
  await until("a new message goes through the backup", () => gateway.accepted.includes("backup new"));
  assert.deepEqual(gateway.accepted, ["backup new"], "what may have arrived stays");

  await issueOf(page).getByRole("button", { name: "Move the waiting messages" }).click();
  await dialog.getByLabel("Also move the 4 messages that may have arrived").check();
  await confirm("a duplicate is better than nothing");
  // Their next retry is an hour away.
  await until("they have moved", () => gateway.accepted.length === 1 + unconfirmed.length);
  assert.deepEqual(gateway.accepted.toSorted(), [...unconfirmed, "new"].map((text) => `backup ${text}`));
}

async function returnsToThePrimary({ page, open, send, until, choose, confirm }) {
  gateway.isDown = false;
  await open("providers");
  await choose("Actions for primary", "Stop diverting");
  await confirm();
  let count = 0;
  await until("texts go through primary", async () => {
    await send(sms(`later ${count++}`));
    return gateway.accepted.some((entry) => entry.startsWith("primary"));
  });
  const card = page.getByRole("region", { name: "primary", exact: true });
  await card.getByText("Active", { exact: true }).waitFor();
  await card.getByText("the gateway is down").waitFor({ state: "detached" });
  assert.equal(gateway.accepted.filter((entry) => entry.endsWith("at most once")).length, 0);
}

require("./stage.cjs")(async (stage) => {
  const unconfirmed = await beginsTheOutage(stage);
  await switchToNewUser(stage, "otto", "operator");
  await switchesFromTheBanner(stage, unconfirmed);
  await returnsToThePrimary(stage);
}, settings);
