// The basic exports, methods and options, with their types, against a stand-in for `fetch`.

import assert from "node:assert/strict";
import { test } from "node:test";

import type { Accepted, BatchItem, CallOptions, Intent, Notification, Options, OutboxMessage, Problem, Retry } from "belfry-client";
import { Belfry, BelfryError, Mailbox, NoAnswer, NotFollowed, Refused, type components, type paths, unwrap } from "belfry-client";

import { url } from "./server.js";

test("each basic method calls its route and returns its type", async () => {
  const requests: string[] = [];
  const taken = { id: "ntf_1", state: "queued" };
  const answer = { ...taken, cancelled: [], messages: [{ seq: 1 }], data: [{ key: "k", replayed: true, notification: taken }] };
  const fetch = async (request: Request) => {
    requests.push(`${request.method} ${new URL(request.url).pathname}`);
    return Response.json(answer);
  };
  const retry: Retry = { attempts: 1, baseMs: 1, capMs: 1, longestWaitMs: 1 };
  const options: Options = { url, apiKey: "key", homes: { "https://us.example": "other" }, retry, timeoutMs: 60_000, fetch };
  const belfry: Belfry = new Belfry(options, "https://us.example").at(url);
  const call: CallOptions = { signal: new AbortController().signal };
  const intent: Intent = { class: "receipt", to: { email: "ann@example.com" } };
  const item: BatchItem = { key: "k", ...intent };

  const accepted: Accepted = await belfry.send("k", intent, call);
  const results: Accepted[] = await belfry.sendBatch([item], call);
  const notification: Notification = await belfry.read("ntf_1", call);
  const cancellation: components["schemas"]["Cancellation"] = await belfry.cancel("ntf_1", "why", call);
  const path: keyof paths = "/v1/notifications/{id}";
  const generated = unwrap(await belfry.api.GET(path, { params: { path: { id: "ntf_1" } } }));
  const message: OutboxMessage = await belfry.mailbox("ann@example.com").next(1000);
  const mailbox = new Mailbox(belfry.api, "ann@example.com");
  const messages: OutboxMessage[] = await mailbox.all();
  await mailbox.clear();

  assert.deepEqual([accepted.id, accepted.replayed, accepted.home, results], ["ntf_1", false, url, [{ ...taken, replayed: true, home: url }]]);
  assert.deepEqual([notification.id, generated.id, cancellation.cancelled, messages], ["ntf_1", "ntf_1", [], [message]]);
  assert.deepEqual(requests, [
    "POST /v1/notifications",
    "POST /v1/notifications/batch",
    "GET /v1/notifications/ntf_1",
    "POST /v1/notifications/ntf_1/cancel",
    "GET /v1/notifications/ntf_1",
    "GET /v1/outbox",
    "GET /v1/outbox",
    "DELETE /v1/outbox",
  ]);
});

test("the errors can be constructed, and expose their fields", () => {
  const problem: Partial<Problem> = { code: "misdirected", home: "https://us.example" };
  const refused = new Refused(421, problem, 5);
  assert.deepEqual([refused.status, refused.code, refused.problem, refused.retryAfterMs, refused.elsewhere], [421, "misdirected", problem, 5, problem.home]);
  assert.equal(Refused.of(new Response(null, { status: 421 }), problem).code, "misdirected");
  const [noAnswer, notFollowed] = [new NoAnswer("cause"), new NotFollowed("https://us.example", "why")];
  assert.deepEqual([noAnswer.cause, notFollowed.home], ["cause", "https://us.example"]);
  assert.ok([refused, noAnswer, notFollowed].every((error) => error instanceof BelfryError));
});
