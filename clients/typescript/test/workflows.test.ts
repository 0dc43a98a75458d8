// Authoring, running and promoting a workflow against a real server.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Belfry, unwrap } from "belfry-client";

import { belfry as operator, collect, url } from "./server.js";

const params = { path: { name: "activation" } };
const definition = {
  class: "transactional",
  steps: [
    { name: "wait", wait_for: { event: "activated", timeout: "3d" } },
    { name: "plan", fetch: { url: "https://app.example.com/plan", on_error: "continue" as const }, if: "false" },
    { name: "route", branch: [{ if: "steps.wait.matched", steps: [{ name: "mail", send: { template: "welcome" } }] }] },
  ],
};

async function newKey(tenant: string): Promise<string> {
  const { key } = unwrap(
    await operator.api.POST("/v1/keys", { body: { tenant, environment: "test", can: ["send", "read", "templates", "admin"] } }),
  );
  return key;
}

test("an event whose response is lost is retried under its key, and wakes the run", async () => {
  let attempts = 0;
  const belfry = new Belfry({
    url,
    apiKey: await newKey("events"),
    retry: { baseMs: 1 },
    async fetch(...request: Parameters<typeof fetch>) {
      const response = await fetch(...request);
      if (response.url.endsWith("/events") && response.ok && ++attempts === 1) throw new TypeError("connection reset");
      return response;
    },
  });
  unwrap(await belfry.api.PUT("/v1/workflows/{name}", { params, body: definition }));
  await belfry.trigger("activation", "signup", { to: { recipients: [{ id: "mia", email: "mia@example.com" }] } });
  const sent = await belfry.sendWorkflowEvent("activation", "activated", { event: "activated", recipient: "mia" });
  assert.deepEqual([sent.triggers, sent.replayed], [1, true]);
  assert.equal((await belfry.mailbox("mia@example.com").next(60_000)).channel, "email");
});

test("the people whom a trigger has not reached are listed", async () => {
  const belfry = new Belfry({ url, apiKey: await newKey("unreached") });
  unwrap(await belfry.api.PUT("/v1/workflows/{name}", { params, body: definition }));
  const { id } = await belfry.trigger("activation", "signup", { to: { recipients: ["mia"] } });
  while ((await belfry.readTrigger(id)).state === "fanning_out");
  const [run] = await collect(belfry.runs(id, { reached: false }));
  assert.deepEqual([run?.recipient, run?.unreached?.kind], ["mia", "pending"]);
  assert.deepEqual(await collect(belfry.runs(id, { reached: true })), []);
});

test("a trigger with `start_at` is scheduled until it is cancelled", async () => {
  const belfry = new Belfry({ url, apiKey: await newKey("later") });
  unwrap(await belfry.api.PUT("/v1/workflows/{name}", { params, body: definition }));
  const start_at = new Date(Date.now() + 3_600_000).toISOString();
  const receipt = await belfry.trigger("activation", "lesson", { to: { topics: ["lesson-7"] }, start_at, cancel_key: "lesson-7" });
  assert.equal(Date.parse(receipt.start_at ?? ""), Date.parse(start_at));
  assert.equal((await belfry.readTrigger(receipt.id)).state, "scheduled");
  await belfry.cancelWorkflow("activation", "lesson-7");
  assert.equal((await belfry.readTrigger(receipt.id)).state, "cancelled");
});

test("a draft is played and published, and its figures are read", async () => {
  const { api } = new Belfry({ url, apiKey: await newKey("drafts"), timeoutMs: 60_000 });
  const { revision } = unwrap(await api.PUT("/v1/workflows/{name}/draft", { params, body: { definition, expected: null } }));
  const scenario = {
    start: "2026-01-05T10:00:00Z",
    events: [{ trigger: { key: "signup", to: { recipients: ["mia"] } } }, { at: "1d", event: { event: "activated", recipient: "mia" } }],
  };
  const { messages } = unwrap(await api.POST("/v1/workflows/{name}/play", { params, body: { scenario } }));
  assert.deepEqual(messages.map(({ step }) => step), ["mail"]);
  const { version } = unwrap(await api.POST("/v1/workflows/{name}/publish", { params, body: { revision, expected: null } }));
  assert.equal(unwrap(await api.GET("/v1/workflows/{name}/versions", { params })).data[0]?.version, version);
  const { totals } = unwrap(await api.GET("/v1/engagement", { params: { query: { workflow: "activation" } } }));
  assert.equal(totals.sent, 0);
});

test("playing and promoting are retried", async () => {
  let attempts = 0;
  const fetch = async () => Response.json({}, { status: ++attempts % 2 === 1 ? 503 : 200 });
  const { api } = new Belfry({ url, apiKey: "key", retry: { baseMs: 1 }, fetch });
  unwrap(await api.POST("/v1/workflows/{name}/play", { params, body: { scenario: {} } }));
  unwrap(await api.POST("/v1/promotions", { body: { from: "staging", to: "live" } }));
  assert.equal(attempts, 4);
});

test("a trigger replaces the earlier one", async () => {
  const belfry = new Belfry({ url, apiKey: await newKey("replace"), timeoutMs: 60_000 });
  unwrap(await belfry.api.PUT("/v1/workflows/{name}", { params, body: definition }));
  const trigger = { to: { recipients: ["mia"] }, cancel_key: "booking", replace: true };
  const booked = await belfry.trigger("activation", "booked", trigger);
  const moved = await belfry.trigger("activation", "moved", trigger);
  assert.equal((await belfry.readTrigger(booked.id)).state, "cancelled");
  assert.notEqual((await belfry.readTrigger(moved.id)).state, "cancelled");
});

test("the highest sequence wins, in whatever order the calls arrive", async () => {
  const belfry = new Belfry({ url, apiKey: await newKey("sequence"), timeoutMs: 60_000 });
  unwrap(await belfry.api.PUT("/v1/workflows/{name}", { params, body: definition }));
  const trigger = { to: { recipients: ["mia"] }, cancel_key: "invoice-7", replace: true, reference: "invoice-7" };
  await belfry.cancelWorkflow("activation", "invoice-7", { sequence: 2 });
  const stale = await belfry.trigger("activation", "failed", { ...trigger, sequence: 1 });
  const current = await belfry.trigger("activation", "failed-again", { ...trigger, sequence: 3 });
  assert.deepEqual([stale.superseded, current.superseded], [true, undefined]);
  const listed = [];
  for await (const { id } of belfry.triggers("activation", { cancelKey: "invoice-7" })) listed.push(id);
  assert.deepEqual(listed, [current.id]);
});

test("a repeated write with its key does not undo a later one", async () => {
  const belfry = new Belfry({ url, apiKey: await newKey("keyed"), timeoutMs: 60_000 });
  await belfry.putRecipient("mia", { locale: "de" }, { key: "signup" });
  await belfry.updateRecipient("mia", { locale: "sv" });
  await belfry.putRecipient("mia", { locale: "de" }, { key: "signup" });
  assert.equal((await belfry.readRecipient("mia")).locale, "sv");
});
