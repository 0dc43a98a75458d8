import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { formatHash, parseHash } = await importSource("shell/location.ts");

test("a link is parsed back into what it was made from", () => {
  const query = { group: "a&b=c/?#", status: "failed" };
  const hash = formatHash("acme/test", ["editor", "order_shipped"], { ...query, empty: "" });
  assert.deepEqual(parseHash(hash), { owner: "acme/test", path: ["editor", "order_shipped"], query });
});

test("a parameter that could lead to another request path is dropped", () => {
  assert.deepEqual(parseHash("#default/live/run/../%2e%2e/a%2Fb/run_1").path, ["run", "run_1"]);
});

test("a link without a screen names no tenant", () => {
  for (const hash of ["", "#", "#first/token", "#refused/role"]) assert.equal(parseHash(hash).owner, undefined);
});
