import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";

const read = (path) => readFileSync(new URL(path, import.meta.url), "utf8");
const captures = (text, pattern) => [...text.matchAll(pattern)].map((match) => match[1]);
const page = read("../dist/index.html");

test("the server's Content Security Policy allows exactly the page's inline script", () => {
  const hashes = captures(page, /<script>(.*?)<\/script>/gs).map((script) =>
    createHash("sha256").update(script).digest("base64"),
  );
  assert.deepEqual(captures(read("../../crates/dashboard/src/assets.rs"), /'sha256-(.*?)'/g), hashes);
});

test("no download blocks the first paint", () => {
  assert.doesNotMatch(page, /rel="stylesheet"|@import/);
  assert.deepEqual(captures(page, /<script ([^>]*?) ?src=/g), ['type="module" crossorigin']);
});

test("the static frame lists the sections of the route table", () => {
  const sections = captures(read("../src/shell/routes.ts"), /\{ name: "(\w+)", icon:/g);
  assert.deepEqual(captures(page, /<div [^>]*data-section="(\w+)"/g), sections);
  assert.deepEqual(captures(read("../src/shell/frame.css"), /data-section="(\w+)"/g), sections);
});
