// Finding by others' ids, repeats, why something waits, the code desk, and what an operator orders of a provider.
const assert = require("node:assert/strict");
const fs = require("node:fs");
const { once } = require("node:events");

// Two gateways for texts in one server.
const gateway = { texts: [], refuses: [] };
const server = require("node:http").createServer(async (request, response) => {
  const [name, text] = [request.url.slice(1), JSON.parse(Buffer.concat(await request.toArray()))];
  if (gateway.refuses.includes(name)) return response.writeHead(401).end();
  response.end(JSON.stringify({ id: `SM${gateway.texts.push({ name, ...text })}` }));
});
const templates = fs.mkdtempSync(`${require("node:os").tmpdir()}/templates`);
process.on("exit", () => fs.rmSync(templates, { recursive: true }));
fs.cpSync("templates", templates, { recursive: true });
fs.mkdirSync(`${templates}/activity`);
for (const [name, text] of Object.entries({
  "meta.toml": 'description = "Who wrote"\nlocale = "en"\nchannels = ["email"]',
  "subject.txt": "News",
  "text.txt": "{% for item in items %}{{ item.data.who }} wrote.{% endfor %}",
  "sample.json": '{"count":1,"items":[{"data":{"who":"Bob"}}]}',
}))
  fs.writeFileSync(`${templates}/activity/${name}`, text);
const hour = (ahead) => new Date(Date.now() + ahead * 36e5).toISOString().slice(11, 16);
const settings = once(server.listen(0, "127.0.0.1"), "listening").then(() => {
  const provider = (name) =>
    `providers.${name} = { kind = "http_sms", url = "http://127.0.0.1:${server.address().port}/${name}", body = { to = "{to}", text = "{text}" }, id_pointer = "/id", from = "Shop", countries = ["US"] }`;
  return `channels.sms.providers = ["first", "second"]
    ${provider("first")}
    ${provider("second")}
    templates.path = "${templates}"
    codes.limit = 2
    caps.daily = { per = "recipient", limit = 1, window = "1h", on_limit = "defer" }
    classes.transactional.caps = ["daily"]
    classes.transactional.quiet_hours = { from = "${hour(0.5)}", to = "${hour(3)}", zone = "UTC" }
    classes.digest.digest_window = "1h"`;
});

const mail = (more) => ({
  class: "receipt",
  to: { email: "x@example.com" },
  content: { subject: "s", text: "t" },
  ...more,
});
const text = (phone) => ({ class: "receipt", channels: ["sms"], to: { phone }, content: { sms: "Shipped" } });

async function finding({ api, redis, page, until, find, sees, click, picture }) {
  const trace = "4bf92f3577b34da6a3ce929d0e0e4736";
  const data = { email: "ev@example.com", ...JSON.parse(fs.readFileSync("templates/order_shipped/sample.json")) };
  const event = {
    specversion: "1.0",
    source: "/shop",
    id: "evt-77",
    type: "shipped",
    data,
    traceparent: `00-${trace}-00f067aa0ba902b7-01`,
  };
  for (const _ of [1, 2]) redis("XADD", "events", "*", "data", JSON.stringify(event));
  const [{ deliveries }] = await until("the event is sent and repeated", async () => {
    const { data } = await api("POST", "/v1/notifications/search", { event_id: "evt-77" });
    return data[0]?.state === "accepted" && data[0].repeats && data;
  });
  for (const id of ["evt-77", trace, event.traceparent, deliveries[0].provider_ref]) {
    await find("nothing like it");
    await sees("No results for");
    await find(id);
    await page.locator("tbody").getByText("ev@example.com").waitFor();
  }
  await page.locator("tbody a").click();
  await sees("Request received via queue by shop");
  await sees("Duplicate request ignored via queue by shop");
  await click("Technical details");
  await sees("lease 30 s");
  await picture("repeat");
}

async function waiting({ api, send, page, until, open, sees, click, act, picture }) {
  const hers = mail({ class: "transactional", to: { recipient: "ann" } });
  const first = await send(hers);
  await until("the first is out", async () => (await api("GET", `/v1/notifications/${first}`)).state === "accepted");
  const second = await send(hers);
  await until("the second waits", async () => (await api("GET", `/v1/notifications/${second}`)).state === "deferred");
  const pause = await api("POST", "/v1/pauses", { what: "class", name: "transactional" });
  await open(`notification/${second}`);
  // The quiet hours have not begun, but will have when the cap opens.
  for (const rule of ["The cap daily is full", "A pause on the class transactional", "Quiet hours"]) await sees(rule);
  await picture("why-waiting");
  await api("DELETE", `/v1/pauses/${pause.id}`);
  await open("recipients");
  await click(/^ann$/);
  await click("Caps");
  await sees("1 of 1 in 1h");
  await picture("recipient");
  await sees("ann@example.com");
  await act("Lift once");
  await sees("No cap has counted");

  for (const _ of [1, 2, 3])
    await send({ class: "digest", template: "activity", data: { who: "Bob" }, to: { email: "gil@example.com" } });
  await open("digests");
  await page.getByRole("row", { name: /g…@example.com.* 3 / }).waitFor();
}

async function codes({ api, send, page, until, open, sees, enter, act, picture }) {
  await api("PUT", "/v1/recipients/hal", { email: "hal@example.com", phone: "+12025550188" });
  const ask = () => api("POST", "/v1/codes", { recipient: "hal", purpose: "login", channels: ["sms"] });
  await send(text("+12025550111"));
  await ask();
  await ask();
  await assert.rejects(ask(), /too_many_codes/);
  await until("three texts are out", () => gateway.texts.length === 3);
  await open("codes");
  await enter("Recipient, phone", "+12025550188");
  await sees("Too many requests");
  await sees("0 of 1 SMS to other");
  await sees("Allowed");
  await picture("code-desk-capped");
  await act("Allow one more");
  await sees("Can request a code");

  // Hers went by push, which is out of order; and not for the usual purpose.
  await api("PUT", "/v1/recipients/jo", { email: "jo@example.com", phone: "+12025550199" });
  await api("PUT", "/v1/recipients/jo/devices/phone", { kind: "apns", token: "9".repeat(64) });
  const holder = { recipient: "jo", purpose: "payment" };
  for (const _ of [1, 2]) await api("POST", "/v1/codes", { ...holder, channels: ["push"] });
  const { valid_until } = await api("POST", "/v1/codes/status", holder);
  await enter("Recipient, phone", "jo");
  await sees("jo, for “payment”");
  await page.getByRole("button", { name: "Send by another channel" }).click();
  assert.deepEqual(await page.locator("dialog option").allInnerTexts(), ["SMS", "Push"], "mail would go to the outbox");
  await enter("Reason", "push is down");
  const [code] = (await until("it is texted", () => gateway.texts.find((it) => it.to.endsWith("99")))).text.match(
    /\d{6}/,
  );
  assert.equal((await api("POST", "/v1/codes/status", holder)).valid_until, valid_until, "the same code");
  assert(!(await page.locator("body").innerText()).includes(code));
  assert((await api("POST", "/v1/codes/check", { ...holder, code })).valid);

  const abroad = { recipient: "ida", purpose: "login", to: { phone: "+46701234567" } };
  await assert.rejects(api("POST", "/v1/codes", abroad), /countries/);

  await api("PUT", "/v1/recipients/hal/block", { reason: "The account was taken over." });
  await enter("Recipient, phone", "hal");
  await sees("Gets no codes");
  await sees("The account was taken over.");
  await picture("code-desk-blocked");
}

async function orders({ url, api, send, page, until, open, sees, choose, confirm, picture }) {
  const card = (provider) => page.getByRole("region", { name: provider, exact: true });
  const order = (provider, name) => choose(`Actions for ${provider}`, name).then(() => confirm());
  const recover = (provider, name) =>
    card(provider)
      .getByRole("button", { name })
      .click()
      .then(() => confirm());
  const goesThrough = (name) =>
    until(`texts go through ${name}`, async () => {
      const id = await send(text("+12025550122"));
      const read = async () => (await api("GET", `/v1/notifications/${id}`)).deliveries[0];
      const sent = await until("it is out", async () => (await read()).state === "accepted" && read());
      return sent.provider === name && sent;
    });
  await open("providers");
  await page.getByRole("row", { name: /^receipt 6 / }).waitFor();
  await sees("InvalidProviderToken");

  await order("first", /^Divert$/);
  const { timeline } = await goesThrough("second");
  assert.match(timeline.find((it) => it.what === "failed_over").text, /an operator diverted it/);
  await order("second", "Limit rate");
  const paced = async () =>
    /pace_calls_per_second{provider="second"} 10/.test(await (await fetch(`${url}/metrics`)).text());
  await until("its pace is ten a second", paced);
  await sees("Limited to 10/s");
  await picture("orders");
  // They outlive a reload.
  await recover("ios", "Reload credentials");
  await open("overview");
  await sees("were reloaded");
  await sees("first is diverted");
  assert(await paced());
  await open("providers");
  await page.getByRole("button", { name: "Actions for second" }).click();
  await page.getByRole("menuitem", { name: "Remove limit" }).waitFor();
  assert.equal(await page.getByRole("menuitem", { name: "Divert" }).count(), 0, "the last one cannot be");
  await page.keyboard.press("Escape");
  await order("second", "Remove limit");
  await until("it has no pace", async () => !(await paced()));
  await order("first", "Stop diverting");
  await goesThrough("first");

  // One that is diverted gets nothing by which to show that it is mended, unless it is tried.
  gateway.refuses = ["first"];
  await goesThrough("second");
  await order("first", /^Divert$/);
  const says = (sent, words) => sent.timeline.some((it) => it.text?.includes(words));
  await until("the order is in force", async () => says(await goesThrough("second"), "diverted"));
  gateway.refuses = [];
  await recover("first", "Retry now");
  await goesThrough("first");
  await order("first", "Stop diverting");
  await goesThrough("first");

  // Nor does a standby.
  gateway.refuses = ["first", "second"];
  const id = await send(text("+12025550122"));
  await card("second").getByText("Circuit open").waitFor();
  gateway.refuses = ["second"];
  await until("it is out", async () => (await api("GET", `/v1/notifications/${id}`)).state === "accepted");
  gateway.refuses = [];
  await recover("second", "Retry now");
  assert(says(await goesThrough("second"), "requested a trial of the other provider"));
}

async function stopping({ url, api, send, page, open, sees, enter }) {
  const { key, id } = await api("POST", "/v1/keys", {
    name: "Importer",
    tenant: "default",
    can: ["send"],
    environment: "live",
  });
  const later = mail({ send_at: new Date(Date.now() + 36e5) });
  const body = JSON.stringify({
    items: Array.from({ length: 61 }, (_, at) => ({ key: `amok${at}`, ...later, ...(!at && { class: "security" }) })),
  });
  const headers = { authorization: `Bearer ${key}`, "content-type": "application/json" };
  assert((await fetch(`${url}/v1/notifications/batch`, { method: "POST", headers, body })).ok);
  const others = await send(later);
  await open("pauses");
  await page.getByRole("button", { name: "Stop Importer" }).click();
  await page.getByText("60 messages not sent yet").waitFor();
  await page.getByRole("radio", { name: /^Cancel permanently/ }).check();
  await enter("Reason", "it runs amok");
  await sees("60 cancelled, 0 in flight");
  const left = await api("POST", "/v1/notifications/search", { asked_by: id, state: "scheduled" });
  assert.deepEqual(
    left.data.map((it) => it.class),
    ["security"],
  );
  assert.equal((await api("GET", `/v1/notifications/${others}`)).state, "scheduled");
  const next = await fetch(`${url}/v1/notifications`, {
    method: "POST",
    headers: { ...headers, "idempotency-key": "one-more" },
    body: JSON.stringify(mail()),
  });
  await open(`notification/${(await next.json()).id}`);
  await sees(`A pause on the key ${id}`);
  await assert.rejects(api("POST", "/v1/pauses", { what: "key", name: key }), /public name/);
}

require("./stage.cjs")(async (stage) => {
  for (const part of [finding, waiting, codes, orders, stopping]) await part(stage);
}, settings);
