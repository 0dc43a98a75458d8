import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { formatPercent, formatRelative } = await importSource("ui/format.ts");

test("relative times round down, in both directions", () => {
  const now = Date.UTC(2026, 5, 15, 12);
  const relative = (seconds) => formatRelative(now + seconds * 1000, now);
  assert.deepEqual([-3, -59, -60, -7199, 90, 3 * 86_400].map(relative), [
    "just now",
    "59 s ago",
    "1 min ago",
    "1 h ago",
    "in 1 min",
    "in 3 d",
  ]);
  assert.match(relative(-40 * 86_400), /^May \d, 2026$/);
});

test("a percentage is 100% only if nothing is missing", () => {
  assert.deepEqual([formatPercent(99_999, 100_000), formatPercent(7, 7), formatPercent(0, 0)], ["99.9%", "100%", "–"]);
});
