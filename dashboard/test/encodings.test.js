import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { ENCODINGS, needsEncoding, sampleLines } = await importSource("broadcasts/encodings.ts");

/** Each character of `text` stands for one byte. */
const fileOf = (text) => new Blob([Buffer.from(text, "latin1")]);

test("a line reads as the chosen encoding has it", async () => {
  const file = fileOf("name\r\nDvo\xf8\xe1k\r\nAy\xfee");
  const read = async (encoding) => (await sampleLines(file, encoding)).map(({ line, text }) => `${line} ${text}`);
  assert.deepEqual(await read("windows-1250"), ["2 Dvořák", "3 Ayţe"]);
  assert.deepEqual(await read("windows-1254"), ["2 Dvoøák", "3 Ayşe"]);
  for (const { value } of ENCODINGS) assert.notDeepEqual(await read(value), [], value);
});

test("a rare letter is found after any number of common ones, with each kind of line break", async () => {
  for (const lineBreak of ["\n", "\r", "\r\n"]) {
    // With CRLF, the first chunk ends between the two characters.
    const lines = ["x".repeat(3), ...Array(400_000).fill("Z\xe9"), "Dvo\xf8\xe1k"];
    assert.deepEqual(await sampleLines(fileOf(lines.join(lineBreak)), "windows-1250"), [
      { line: 2, text: "Zé" },
      { line: 400_002, text: "Dvořák" },
    ]);
  }
});

test("a long line is shown around each new letter", async () => {
  const padding = "x".repeat(1_500_000);
  const samples = await sampleLines(fileOf(`${padding}\xe9${padding}\xf8`), "windows-1250");
  assert.deepEqual(samples, [
    { line: 1, text: `…${"x".repeat(60)}é${"x".repeat(59)}…` },
    { line: 1, text: `…${"x".repeat(119)}ř` },
  ]);
});

test("no encoding is asked for if a byte order mark decides it, or for another error", async () => {
  const error = { errors: [{ code: "invalid_encoding" }] };
  assert.equal(await needsEncoding(fileOf("Dvo\xf8\xe1k"), error), true);
  assert.equal(await needsEncoding(fileOf("Dvo\xf8\xe1k"), { errors: [{ code: "header_not_found" }] }), false);
  for (const mark of ["\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"]) {
    assert.equal(await needsEncoding(fileOf(`${mark}\xf8`), error), false);
  }
});
