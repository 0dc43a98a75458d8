import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { warningsOf } = await importSource("api/warnings.ts");

test("warnings keep their commas, quotes and backslashes", () => {
  const lines = [String.raw`a; message="One, x; message=\"two\" \\"`, "not a warning", 'b;message="Three."'];
  const headers = new Headers(lines.map((line) => ["Belfry-Warning", line]));
  assert.deepEqual(warningsOf(headers), [
    { code: "a", message: 'One, x; message="two" \\' },
    { code: "b", message: "Three." },
  ]);
  assert.deepEqual(warningsOf(new Headers()), []);
});
