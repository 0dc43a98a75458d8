// The helper methods against a real server, which `tests/it/clients` starts.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Belfry, BelfryError, unwrap } from "belfry-client";

import { belfry, collect, failureOf, url } from "./server.js";

test("a brand applies to a notification, a batch item and a code, and is checked for a trigger", async () => {
  unwrap(await belfry.api.PUT("/v1/brands/{id}", { params: { path: { id: "acme" } }, body: { name: "Acme Rockets" } }));
  const to = { email: "brand@example.com" };
  const welcome = { class: "transactional", to, template: "welcome", brand: "acme" };
  await belfry.send("branded", welcome);
  const { results: [item, unknown] } = await failureOf(belfry.sendBatch([
    { ...welcome, key: "branded-item" },
    { ...welcome, key: "unknown-brand", brand: "missing" },
  ]));
  assert.ok(!(item instanceof BelfryError));
  assert.match(String(unknown), /422.*\/brand/);
  await belfry.sendCode("branded-code", { recipient: "bea", purpose: "login", to, brand: "acme" });
  const mailbox = belfry.mailbox(to.email);
  for (let count = 0; count < 3; count++) assert.match(JSON.stringify((await mailbox.next(60_000)).message), /Acme Rockets/);

  const trigger = { to: { recipients: ["bea"] }, data: { order: 1 } };
  assert.equal((await belfry.trigger("reminder", "branded-trigger", { ...trigger, brand: "acme" })).replayed, false);
  await assert.rejects(belfry.trigger("reminder", "unknown-trigger", { ...trigger, brand: "missing" }), /\/brand/);
});

test("each warning code is logged once", async (context) => {
  const warn = context.mock.method(console, "warn", () => undefined);
  const lines = [String.raw`code_a; message="One, x; message=\"two\" \\"`, 'code_b;message="Three."', "not a warning"];
  const headers = lines.map((line): [string, string] => ["Belfry-Warning", line]);
  const fetch = async () => Response.json({ id: "ntf_1", state: "queued" }, { status: 202, headers });
  for (const key of ["first", "second"]) {
    await new Belfry({ url, apiKey: "key", fetch }).send(key, { class: "receipt", to: { recipient: "ann" }, template: "welcome" });
  }
  assert.deepEqual(
    warn.mock.calls.map((call) => call.arguments),
    [['Belfry warning code_a: One, x; message="two" \\'], ["Belfry warning code_b: Three."]],
  );
});

test("a code is sent once and is valid once", async () => {
  const holder = { recipient: "cody", purpose: "login" };
  const request = { ...holder, to: { email: "cody@example.com" } };
  const sent = await belfry.sendCode("tap-1", request);
  const again = await belfry.sendCode("tap-1", request);
  assert.deepEqual([sent.replayed, sent.home, again.replayed, again.notification.id], [false, url, true, sent.notification.id]);
  const { message } = await belfry.mailbox("cody@example.com").next(60_000);
  const code = /\d{6}/.exec(message.kind === "email" ? message.subject : "")?.[0] ?? assert.fail("no code in the subject");

  const wrong = { ...holder, code: code === "000000" ? "111111" : "000000" };
  assert.deepEqual([(await belfry.checkCode(wrong)).tries_left, (await belfry.checkCode(wrong)).tries_left], [4, 3]);
  for (let count = 0; count < 2; count++) assert.ok((await belfry.checkCode({ ...holder, code }, { key: "submit-1" })).valid);
  assert.equal((await belfry.checkCode({ ...holder, code })).valid, false);
});

test("a recipient and their devices are stored, read and deleted", async () => {
  const id = "org:rae@example.com";
  await belfry.putRecipient(id, { email: "rae@example.com", locale: "sv", attributes: { plan: "pro" } });
  assert.equal((await belfry.registerDevice(id, "phone", { kind: "fcm", token: "a".repeat(64) })).standing, "live");
  const stored = await belfry.readRecipient(id);
  assert.deepEqual([stored.id, stored.locale, stored.devices.map((device) => device.id)], [id, "sv", ["phone"]]);
  await assert.rejects(belfry.removeDevice(id, ".."), /device must be a non-empty string/);
  await belfry.removeDevice(id, "phone");
  assert.deepEqual((await belfry.readRecipient(id)).devices, []);
  await belfry.deleteRecipient(id);
  await assert.rejects(belfry.readRecipient(id), { code: "not_found" });
});

test("a recipient is blocked and unblocked", async () => {
  const id = "org:otto@example.com";
  const block = await belfry.blockRecipient(id, "deceased");
  assert.deepEqual([block.blocked, block.reason], [true, "deceased"]);
  assert.deepEqual(await belfry.recipientBlock(id), block);
  await belfry.unblockRecipient(id);
  assert.deepEqual(await belfry.recipientBlock(id), { blocked: false });
});

test("preferences are replaced, read and reset", async () => {
  await belfry.putPreferences("pia", { categories: { marketing: { email: false } } });
  assert.deepEqual((await belfry.readPreferences("pia")).categories, { marketing: { email: false } });
  assert.match((await belfry.preferencesLink("pia", { locale: "de" })).url, /\/u\/.+/);
  await belfry.resetPreferences("pia");
  assert.deepEqual((await belfry.readPreferences("pia")).categories, {});
});

test("updating preferences keeps the other choices", async () => {
  await belfry.putPreferences("uma", { categories: { marketing: { email: false } } });
  const { categories, every } = await belfry.updatePreferences("uma", { every: { sms: false } });
  assert.deepEqual([categories, every], [{ marketing: { email: false } }, { sms: false }]);
});

test("a recipient's topics are listed across pages, muted and unmuted", async () => {
  const readers = Array.from({ length: 250 }, (_, index) => `reader-${1000 + index}`);
  await belfry.subscribe("news", readers);
  assert.deepEqual((await collect(belfry.subscribers("news"))).map(({ recipient }) => recipient), readers);
  await belfry.muteTopic("reader-1000", "news");
  assert.deepEqual(await collect(belfry.recipientTopics("reader-1000")), [{ topic: "news", subscribed: true, muted: true }]);
  await belfry.unmuteTopic("reader-1000", "news");
  assert.deepEqual(await collect(belfry.recipientTopics("reader-1000")), [{ topic: "news", subscribed: true, muted: false }]);
});

test("a recipient token reaches only what it was created for", async () => {
  const { recipient, can, token } = await belfry.recipientToken("tom", ["topics"], { lasts: "1h" });
  assert.deepEqual([recipient, can], ["tom", ["topics"]]);
  const browser = new Belfry({ url, apiKey: token, timeoutMs: 60_000 });
  assert.deepEqual(await collect(browser.recipientTopics("tom")), []);
  await assert.rejects(browser.readPreferences("tom"), { status: 403 });
  await assert.rejects(belfry.recipientToken("tom", ["topics"], { lasts: "2h" }), /lasts/);
});

test("a code check, a token and a cancellation are retried, each with one key", async () => {
  const keys: (string | null)[] = [];
  const fetch = async (request: Request) =>
    Response.json({}, { status: keys.push(request.headers.get("idempotency-key")) % 2 === 1 ? 503 : 200 });
  const flaky = new Belfry({ url, apiKey: "key", retry: { baseMs: 1 }, fetch });
  await flaky.checkCode({ recipient: "ann", purpose: "login", code: "123456" });
  await flaky.recipientToken("ann", ["inbox"]);
  await flaky.cancelWorkflow("reminder", "b2", { key: "task-7" });
  assert.deepEqual(keys, [keys[0] ?? "a key", keys[0], keys[2] ?? "a key", keys[2], "task-7", "task-7"]);
});

test("writes get distinct short-lived keys without crypto.randomUUID", async (context) => {
  const keys = new Set<string>();
  const fetch = async (request: Request) => {
    keys.add(request.headers.get("idempotency-key") ?? "");
    return Response.json({});
  };
  const client = new Belfry({ url, apiKey: "key", fetch });
  const original = crypto;
  context.after(() => Object.defineProperty(globalThis, "crypto", { value: original }));
  for (const value of [undefined, { getRandomValues: original.getRandomValues.bind(original) }]) {
    Object.defineProperty(globalThis, "crypto", { value });
    await client.removeDevice("ann", "phone");
    await client.checkCode({ recipient: "ann", purpose: "login", code: "123456" });
  }
  assert.equal([...keys].filter((key) => key.startsWith("belfry-retry-")).length, 4);
});

test("a response without a body succeeds when a framework has replaced the global Response", async (context) => {
  const original = Response;
  context.after(() => Object.assign(globalThis, { Response: original }));
  Object.assign(globalThis, { Response: class extends original {} });
  await assert.doesNotReject(belfry.resetPreferences("pia"));
});

test("devices and preferences are imported, and an app gets its token", async () => {
  const { devices } = await belfry.updateRecipients([
    { id: "imported", devices: [{ id: "phone", kind: "fcm", token: "imported", app: "shop" }], preferences: { every: { sms: false } } },
  ]);
  assert.equal(devices?.added, 1);
  assert.deepEqual((await belfry.readPreferences("imported")).every, { sms: false });
  assert.equal((await belfry.recipientToken("imported", ["devices"], { app: "shop" })).app, "shop");
});
