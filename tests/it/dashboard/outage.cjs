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

async function sendAndAwaitItsCall({ api, send, until }, text, className) {
  const id = await send(sms(text, className));
  const read = async () => (await api("GET", `/v1/notifications/${id}`)).deliveries[0];
  await until("its call has ended", async () => {
    const { attempts, state } = await read();
    return attempts > 0 && state !== "sending";
  });
}

async function switchesFromTheBanner(stage) {
  const { page, open, until, confirm, sees } = stage;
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

  // The order takes seconds to reach the worker, and the calls until then fail too.
  let count = 0;
  await until("a new message goes through the backup", async () => {
    const text = `new ${count++}`;
    await sendAndAwaitItsCall(stage, text);
    return gateway.accepted.includes(`backup ${text}`);
  });
  assert.equal(gateway.accepted.length, 1, "what may have arrived stays");

  const unconfirmed = gateway.failed.filter((text) => text !== "at most once");
  await issueOf(page).getByRole("button", { name: "Move the waiting messages" }).click();
  await dialog.getByLabel(`Also move the ${unconfirmed.length} messages that may have arrived`).check();
  assert.equal(await page.getByText("providers.backup is unused").count(), 0);
  await confirm("a duplicate is better than nothing");
  // Their own retry is up to an hour away.
  await until("they have moved", () => gateway.accepted.length === 1 + unconfirmed.length);
  assert.deepEqual(gateway.accepted.slice(1).toSorted(), unconfirmed.map((text) => `backup ${text}`).toSorted());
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
  await sendAndAwaitItsCall(stage, "at most once", "marketing");
  for (const text of ["a", "b", "c", "d"]) await sendAndAwaitItsCall(stage, text);
  await switchToNewUser(stage, "otto", "operator");
  await switchesFromTheBanner(stage);
  await returnsToThePrimary(stage);
}, settings);
