// How `sendBatch` splits its items.

import assert from "node:assert/strict";
import { test } from "node:test";

import { attachment, type BatchItem, Belfry, BelfryError, Refused } from "belfry-client";

import { belfry, failureOf } from "./server.js";

const MIB = 1024 * 1024;

/** A client of a mock with the server's limits. `requests` has the keys of each request, or 413. */
function limitedTo(batchBytes: number) {
  const requests: (string[] | 413)[] = [];
  const fetch = async (request: Request) => {
    const text = await request.text();
    if (Buffer.byteLength(text) > batchBytes) {
      requests.push(413);
      return new Response("Too large", { status: 413 });
    }
    const keys = (JSON.parse(text) as { items: BatchItem[] }).items.map(({ key }) => key);
    requests.push(keys);
    return Response.json({ data: keys.map((key) => ({ key, replayed: false, notification: { id: key } })) });
  };
  return { client: new Belfry({ url: "https://eu.example", apiKey: "key", fetch }), requests };
}

const item = (key: string, text = ""): BatchItem => ({ key, class: "receipt", to: {}, content: { text } });
const outcomes = (results: (BelfryError | { id: string })[]) =>
  results.map((result) => (result instanceof Refused ? result.status : result instanceof BelfryError ? result : result.id));

test("a batch is split by count, and by its size in bytes", async () => {
  for (const { count, text, sizes } of [
    { count: 2001, text: "", sizes: [1000, 1000, 1] },
    { count: 110, text: "é".repeat(40_000), sizes: [104, 6] },
    { count: 0, text: "", sizes: [] },
  ]) {
    const { client, requests } = limitedTo(8 * MIB);
    const keys = Array.from({ length: count }, (_, number) => `item-${number}`);
    assert.deepEqual(outcomes(await client.sendBatch(keys.map((key) => item(key, text)))), keys);
    assert.deepEqual(requests.map((request) => (request === 413 ? request : request.length)), sizes);
  }
});

test("a batch that a proxy refuses is halved, and a failure is thrown with all results", async () => {
  const { client, requests } = limitedTo(1000);
  const { results, message } = await failureOf(client.sendBatch([..."abcde"].map((key) => item(key, "x".repeat(key === "c" ? 2000 : 400)))));
  assert.deepEqual(outcomes(results), ["a", "b", 413, "d", "e"]);
  assert.deepEqual(requests, [413, 413, ["a", "b"], 413, ["d", "e"]]);
  assert.match(message, /1 of 5 notifications in a batch failed; the first: status 413/);
});

test("the server accepts an item that is too large for a batch, under the item's key", async () => {
  const invoice = (key: string, bytes: number): BatchItem => ({
    key,
    class: "receipt",
    to: { email: "invoices@example.com" },
    send_at: new Date(Date.now() + 3_600_000).toISOString(),
    content: { subject: "Invoice", text: "Attached", attachments: [attachment("a.pdf", "application/pdf", new Uint8Array(bytes))] },
  });
  const { results } = await failureOf(belfry.sendBatch([invoice("small", 10), invoice("large", 6 * MIB), invoice("large", 10)]));
  assert.deepEqual(results.map((result) => (result instanceof Refused ? result.code : "id" in result)), [true, true, "key_reused"]);
});
