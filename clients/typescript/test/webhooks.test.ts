// The verifier against the server's signatures and those of the Standard Webhooks reference library.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type IncomingMessage, type ServerResponse, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";

import { WebhookVerifier, unwrap } from "belfry-client";
import { Webhook as Reference } from "standardwebhooks";

import { belfry } from "./server.js";

const KEY = Buffer.alloc(32, 7).toString("base64");
const BODY = '{"å": 42}';
const now = new Date(1_000_000);
const signed = (body = BODY) => ({
  "webhook-id": "msg_1",
  "webhook-timestamp": "1000",
  "webhook-signature": new Reference(`whsec_${KEY}`).sign("msg_1", now, body),
});

for (const signing of ["hmac", "ed25519"] as const) {
  test(`a webhook that the server signed with ${signing} verifies`, async (context) => {
    const receiver = createServer().listen(0, "127.0.0.1");
    context.after(() => receiver.close().closeAllConnections());
    await once(receiver, "listening");
    const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`;
    const { key } = unwrap(await belfry.api.PUT("/v1/endpoints/{id}", { params: { path: { id: signing } }, body: { url, signing } }));
    const received = once(receiver, "request");
    await belfry.send(signing, { class: "receipt", to: { webhook: `endpoint:${signing}` }, channels: ["webhook"], content: { webhook: { å: 42 } } });
    const [request, response] = (await received) as [IncomingMessage, ServerResponse];
    const body = await buffer(request);
    response.end();

    const verifier = new WebhookVerifier([`whsec_${KEY}`, key], { toleranceMs: 3_600_000 });
    const { id, payload } = await verifier.verify(body, request.headers);
    assert.deepEqual([id, payload], [request.headers["webhook-id"], { å: 42 }]);
    await assert.rejects(verifier.verify("{}", request.headers), { reason: "signature" });
    const malformed = { ...request.headers, "webhook-signature": "v1a,AAAA v1,AAAA v1a, v1a" };
    await assert.rejects(verifier.verify(body, malformed), { reason: "signature" });
  });
}

test("the reference library's signature verifies, whatever form the body and headers have", async () => {
  const verifier = new WebhookVerifier(`whsec_${KEY}`);
  const capitalized = Object.fromEntries(Object.entries(signed()).map(([name, value]) => [name.toUpperCase(), [value]]));
  for (const headers of [signed(), new Headers(signed()), capitalized]) {
    for (const body of [BODY, Buffer.from(BODY), await new Response(BODY).arrayBuffer()]) {
      assert.deepEqual(await verifier.verify(body, headers, { now }), { id: "msg_1", timestamp: now, payload: { å: 42 } });
    }
  }
});

test("a changed, stale or malformed webhook is rejected with its reason", async () => {
  const verifier = new WebhookVerifier(`whsec_${KEY}`);
  const signature = signed()["webhook-signature"];
  for (const [name, value, reason] of [
    ["webhook-id", "msg_2", "signature"],
    ["webhook-id", undefined, "header"],
    ["webhook-timestamp", "1001", "signature"],
    ["webhook-timestamp", "1e3", "header"],
    ["webhook-signature", "v1,! v1, v1", "signature"],
    ["webhook-signature", signature.replace("v1", "v1a"), "signature"],
    ["webhook-signature", "v1,AAAA ".repeat(16) + signature, "signature"],
  ] as const) {
    await assert.rejects(verifier.verify(BODY, { ...signed(), [name]: value }, { now }), { name: "InvalidWebhook", reason });
  }
  for (const seconds of [700, 1300]) await verifier.verify(BODY, signed(), { now: new Date(seconds * 1000) });
  for (const seconds of [699, 1301]) {
    await assert.rejects(verifier.verify(BODY, signed(), { now: new Date(seconds * 1000) }), { reason: "timestamp" });
  }
  await assert.rejects(verifier.verify("text", signed("text"), { now }), { reason: "body" });
  await assert.rejects(verifier.verify(JSON.parse(BODY), signed(), { now }), /raw request body/);
  await assert.rejects(new WebhookVerifier(`whpk_${KEY}`).verify(BODY, signed(), { now }), { reason: "signature" });
  for (const keys of [[], "whsec_", "whsec_AAAA", KEY]) assert.throws(() => new WebhookVerifier(keys), TypeError);
});
