import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { indentJson } = await importSource("activity/detail/indent-json.ts");

test("JSON is indented as usual, and keeps its numbers", () => {
  const value = { a: [1, { b: ' {"x": [1, 2]} ' }], c: {}, d: [] };
  assert.equal(indentJson(JSON.stringify(value, null, 1)), JSON.stringify(value, null, 2));
  assert.equal(indentJson("[12345678901234567890]"), "[\n  12345678901234567890\n]");
});
