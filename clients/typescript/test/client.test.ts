// Against two real regions, which the server's `tests/it/clients` starts. Recipients named `us-…` live in the second.

import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";

import { Belfry, BelfryError, type Intent, NoAnswer, NotFollowed, type Options, Refused, unwrap } from "belfry-client";

import { failureOf } from "./server.js";

const [url, apiKey, other, otherKey] = ["URL", "API_KEY", "OTHER_URL", "OTHER_API_KEY"].map(
  (name) => process.env[`BELFRY_TEST_${name}`] ?? assert.fail("run by `cargo test --test it clients::typescript`"),
) as [string, string, string, string];

const client = (more: Partial<Options> = {}) => new Belfry({ url, apiKey, retry: { baseMs: 1 }, timeoutMs: 60_000, ...more });
const mail = (email: string, recipient?: string): Intent => ({
  class: "receipt",
  to: { email, recipient },
  content: { subject: "Shipped", text: "It is on its way." },
});
const problem = (status: number, code: string, more = {}, headers = {}) => Response.json({ code, ...more }, { status, headers });
const taken = () => Response.json({ id: "ntf_1", state: "queued" }, { status: 202 });

/** A client whose calls are answered in turn, and the calls. */
function scripted(answers: (() => Response)[], more: Partial<Options> = {}): [Belfry, Request[]] {
  const calls: Request[] = [];
  const fetch = async (request: Request) => answers[Math.min(calls.push(request), answers.length) - 1]!();
  return [client({ url: "https://eu.example/notify/", fetch, ...more }), calls];
}

test("it sends, repeats and reads back", async () => {
  const belfry = client();
  const first = await belfry.send("order-1", mail("ann+1@example.com"));
  const again = await belfry.send("order-1", mail("ann+1@example.com"));
  assert.deepEqual([first.replayed, first.home, again], [false, url, { ...first, replayed: true }]);
  await assert.rejects(belfry.send("order-1", mail("bob@example.com")), { name: "Refused", status: 422, code: "key_reused" });

  const mailbox = belfry.mailbox("ann+1@example.com");
  const { notification, message } = await mailbox.next(60_000);
  assert.deepEqual([notification, message.kind === "email" && message.subject], [first.id, "Shipped"]);
  assert.equal((await belfry.read(first.id)).deliveries[0]?.channel, "email");
  await assert.rejects(mailbox.next(0), /timed out after/);
  assert.equal((await mailbox.all()).length, 1);
  await mailbox.clear();
  assert.deepEqual(await mailbox.all(), []);
});

test("the generated types take a moment and free JSON, and serve other calls", async () => {
  const belfry = client();
  const send_at = new Date(Date.now() + 3_600_000).toISOString();
  const { id } = await belfry.send("later", { ...mail("later@example.com"), send_at, metadata: { order: 42 }, reference: "r" });
  const found = unwrap(await belfry.api.GET("/v1/notifications", { params: { query: { reference: "r" } } }));
  assert.deepEqual(found.data.map((one) => [one.id, one.state, one.metadata]), [[id, "scheduled", { order: 42 }]]);
  assert.equal((await belfry.cancel(id, "a test")).cancelled.length, 1);
  // @ts-expect-error: there is no such channel
  await assert.rejects(belfry.send("wrong", { ...mail("a@example.com"), channels: ["fax"] }), /\/channels/);
});

test("a lost answer is asked for again under the same key", async () => {
  let calls = 0;
  const lossy = async (request: Request) => {
    const response = await fetch(request);
    if (++calls > 1) return response;
    await response.text();
    return new Response(new ReadableStream({ pull: (stream) => stream.error(new Error("cut")) }), { status: 202 });
  };
  const accepted = await client({ fetch: lossy }).send("lost", mail("lost@example.com"));
  assert.deepEqual([accepted.replayed, calls], [true, 2]);
});

test("it follows to the other region, with that region's key", async () => {
  const belfry = client({ homes: { [other]: otherKey } });
  const accepted = await belfry.send("abroad", mail("us@example.com", "us-1"));
  assert.deepEqual([accepted.home, accepted.replayed], [other, false]);
  assert.equal((await belfry.at(accepted.home).read(accepted.id)).recipient, "us-1");
  await assert.rejects(belfry.read(accepted.id), { code: "not_found" });

  const { results } = await failureOf(belfry.sendBatch([
    { key: "abroad", ...mail("us@example.com", "us-1") },
    { key: "here", ...mail("eu@example.com", "eu-1") },
    { key: "bad", ...mail("no address", "us-2") },
  ]));
  const told = results.map((one) => (one instanceof BelfryError ? (one as Refused).code : [one.home, one.replayed]));
  assert.deepEqual(told, [[other, true], [url, false], "invalid"]);
});

test("the API key goes only where it may, and not for ever", async () => {
  const to = (home: string) => () => problem(421, "misdirected", { home }, { location: "https://evil.example/" });
  const [belfry, calls] = scripted([to("https://us.example/n"), taken]);
  await belfry.send("k", mail("a@example.com"));
  const { headers, url } = calls[1]!;
  assert.deepEqual([url, headers.get("idempotency-key")], ["https://us.example/n/v1/notifications", "k"]);
  assert.equal(await calls[1]!.text(), await calls[0]!.text());
  assert.ok(!inspect(belfry, { depth: 9 }).includes(apiKey));

  for (const [home, homes, count] of [
    ["http://us.example", {}, 1],
    ["http://127.0.0.1:1", {}, 1],
    ["https://user@us.example", {}, 1],
    ["https://us.example", { "https://ap.example": "key" }, 1],
    ["https://us.example", {}, 4],
  ] as const) {
    const [belfry, calls] = scripted([to(home)], { homes });
    await assert.rejects(belfry.send("k", mail("a@example.com")), NotFollowed);
    assert.equal(calls.length, count, home);
  }
});

test("Retry-After is waited for, or handed to the caller", async () => {
  const [belfry] = scripted([() => problem(429, "rate_limited", {}, { "retry-after": "1" }), taken]);
  const waited = new Promise((resolve) => setTimeout(resolve, 999, "waited"));
  const sending = belfry.send("k", mail("a@example.com"));
  assert.equal(await Promise.race([waited, sending]), "waited");
  await sending;

  const [impatient, calls] = scripted([() => new Response("<html>", { status: 503, headers: { "retry-after": "3600" } })]);
  await assert.rejects(impatient.send("k", mail("a@example.com")), { status: 503, code: "", retryAfterMs: 3_600_000 });
  assert.equal(calls.length, 1);
});

test("only what is safe is tried again, and only so often", async () => {
  const [belfry, calls] = scripted([() => assert.fail("cut")]);
  await assert.rejects(belfry.send("k", mail("a@example.com")), NoAnswer);
  assert.equal(calls.length, 6);
  await assert.rejects(belfry.api.POST("/v1/keys", { body: { name: "shop" } }), NoAnswer);
  assert.equal(calls.length, 7);
  await assert.rejects(belfry.send("a key", mail("a@example.com")), TypeError);
});

test("of a batch only what the store could not take is sent again", async () => {
  const good = (key: string) => ({ key, status: 202, replayed: false, notification: { id: key } });
  const away = { key: "b", status: 503, replayed: false, problem: { code: "store_unavailable" } };
  const [belfry, calls] = scripted([[good("a"), away], [good("b")]].map((data) => () => Response.json({ data })));
  const results = await belfry.sendBatch(["a", "b"].map((key) => ({ key, ...mail("a@example.com") })));
  assert.deepEqual(results.map((one) => "id" in one && one.id), ["a", "b"]);
  assert.deepEqual(await calls[1]!.json(), { items: [{ key: "b", ...mail("a@example.com"), to: { email: "a@example.com" } }] });
});

test("a search is followed past empty pages", async () => {
  const pages = [{ data: [], next_cursor: "c1" }, { data: [{ id: "ntf_1" }] }];
  const [belfry, calls] = scripted(pages.map((page) => () => Response.json(page)));
  const ids = [];
  for await (const notification of belfry.search({ class: "receipt" })) ids.push(notification.id);
  assert.deepEqual(ids, ["ntf_1"]);
  assert.deepEqual(await calls[1]!.json(), { class: "receipt", cursor: "c1" });
});

test("it subscribes, triggers a workflow, reads its run and cancels it", async () => {
  const belfry = client();
  assert.deepEqual([await belfry.subscribe("buyers", ["ann", "bob", "cat"]), await belfry.unsubscribe("buyers", ["cat"])], [3, 1]);
  assert.deepEqual((await belfry.topics().next()).value, { name: "buyers", subscribers: 2 });
  assert.deepEqual((await belfry.subscribers("buyers").next()).value, { recipient: "ann", muted: false });

  const trigger = { to: { topics: ["buyers"] }, actor: "bob", data: { order: 42 }, cancel_key: "42" };
  const first = await belfry.trigger("reminder", "order-42", trigger);
  assert.deepEqual([first.replayed, await belfry.trigger("reminder", "order-42", trigger)], [false, { ...first, replayed: true }]);
  const deadline = performance.now() + 60_000;
  while ((await belfry.readTrigger(first.id)).runs["waiting"] !== 1) assert.ok(performance.now() < deadline, "the run did not start");
  assert.equal((await belfry.cancelWorkflow("reminder", "42", { recipients: ["ann"] })).runs_cancelled, 1);
  assert.deepEqual(await belfry.withdraw({ workflow: "reminder", cancel_key: "42" }), { done: true });
  const runs = [];
  for await (const { id } of belfry.runs(first.id)) runs.push(await belfry.readRun(id));
  assert.deepEqual(runs.map((run) => [run.recipient, run.state]), [["ann", "cancelled"]]);

  const notification = { class: "receipt", content: { subject: "News", text: "Hello" }, exclude: ["ann", "bob"] };
  assert.equal((await belfry.notifyTopic("buyers", "news", notification)).workflow, "@topic");
});

test("subscribing and cancelling a workflow are retried", async () => {
  for (const call of [(belfry: Belfry) => belfry.subscribe("t", ["ann"]), (belfry: Belfry) => belfry.cancelWorkflow("w", "k")]) {
    const [belfry, calls] = scripted([() => problem(503, "store_unavailable"), () => Response.json({})]);
    await call(belfry);
    assert.equal(calls.length, 2);
  }
});
