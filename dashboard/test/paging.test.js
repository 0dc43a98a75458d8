import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { firstWithRows } = await importSource("api/paging.ts");

/** A list whose pages hold the given rows. A cursor is a page's index, and `cursors` records those requested. */
function pagedList(...pages) {
  const cursors = [];
  const load = async (cursor) => {
    cursors.push(cursor);
    const index = Number(cursor ?? 0);
    return { data: pages[index], next_cursor: index + 1 < pages.length ? String(index + 1) : null };
  };
  return { load, cursors };
}

test("empty pages are skipped up to the first page with rows", async () => {
  const { load, cursors } = pagedList([], [], ["a"], ["b"]);
  assert.deepEqual(await firstWithRows(load), { data: ["a"], next_cursor: "3" });
  assert.deepEqual(cursors, [undefined, "1", "2"]);
});

test("the page at the given cursor is the only one loaded if it has rows", async () => {
  const { load, cursors } = pagedList(["a"], ["b"], ["c"]);
  assert.deepEqual(await firstWithRows(load, "1"), { data: ["b"], next_cursor: "2" });
  assert.deepEqual(cursors, ["1"]);
});

test("a list without rows ends at its last page", async () => {
  const { load, cursors } = pagedList([], []);
  assert.deepEqual(await firstWithRows(load), { data: [], next_cursor: null });
  assert.deepEqual(cursors, [undefined, "1"]);
});

test("the page limit returns a cursor to continue from", async () => {
  const { load } = pagedList(...Array(150).fill([]), ["a"]);
  assert.deepEqual(await firstWithRows(load), { data: [], next_cursor: "100" });
  assert.deepEqual(await firstWithRows(load, undefined, Infinity), { data: ["a"], next_cursor: null });
});

test("a failure on a later page is not reported as an empty list", async () => {
  const load = async (cursor) => (cursor ? Promise.reject(new Error("unavailable")) : { data: [], next_cursor: "1" });
  await assert.rejects(firstWithRows(load), /unavailable/);
});
