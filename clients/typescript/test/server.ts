// A client of the standalone server that `tests/it/clients` starts. It sends webhooks, and keeps email in its outbox.

import assert from "node:assert/strict";

import { BatchFailed, Belfry } from "belfry-client";

const setting = (name: string) =>
  process.env[`BELFRY_TEST_STANDALONE_${name}`] ?? assert.fail("run by `cargo test --test it clients::`");

export const url = setting("URL");
export const belfry = new Belfry({ url, apiKey: setting("API_KEY"), timeoutMs: 60_000 });

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all = [];
  for await (const item of items) all.push(item);
  return all;
}

export async function failureOf(batch: Promise<unknown>): Promise<BatchFailed> {
  const error = await batch.catch((thrown: unknown) => thrown);
  assert.ok(error instanceof BatchFailed);
  await assert.rejects(batch);
  return error;
}
