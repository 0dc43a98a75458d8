import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { bodyWith } = await importSource("configuration/body.ts");
const { essentialKeys, fromText, fullLabelOf, toText } = await importSource("configuration/fields.ts");

const entry = (stored, more) => ({ stored, secrets: [], read_only_keys: {}, ...more });

test("a save keeps the keys that were not changed, and leaves out those of the file", () => {
  const stored = {
    kind: "smtp",
    defaults: {},
    helo: "a",
    timeouts: { connect: "1s" },
    retry: { base: "1s", cap: "2s" },
  };
  const changes = { helo: undefined, "timeouts.connect": undefined, "rate_limit.rate": 5 };
  assert.deepEqual(bodyWith(entry(stored, { read_only_keys: { "retry.cap": "belfry.toml" } }), changes), {
    kind: "smtp",
    defaults: {},
    retry: { base: "1s" },
    rate_limit: { rate: 5 },
  });
});

test("a secret's table stays for as long as the secret does", () => {
  const secrets = ["api_key", "receipts.secret", "receipts.imap.password"];
  const bodyOf = (changes) => bodyWith(entry({}, { secrets }), changes);
  assert.deepEqual(bodyOf({ api_key: undefined }), { receipts: { imap: {} } });
  assert.deepEqual(bodyOf({ api_key: "new", "receipts.secret": null }), {
    api_key: "new",
    receipts: { imap: {}, secret: null },
  });
  assert.deepEqual(bodyOf({ api_key: null, "receipts.secret": null, "receipts.imap.password": null }), {
    api_key: null,
  });
});

test("each type is read back from its text", () => {
  for (const [type, value] of Object.entries({
    text: "a",
    secret: " a ",
    number: 0,
    boolean: false,
    list: ["a", "b"],
  })) {
    assert.deepEqual(fromText({ type }, toText({ type }, value)), value);
    assert.equal(fromText({ type }, ""), undefined);
  }
  assert.deepEqual(fromText({ type: "json" }, '{"a": [1]}'), { a: [1] });
  assert.throws(() => fromText({ type: "json" }, "{"), /must be valid JSON/);
  assert.throws(() => fromText({ type: "number" }, "8x"), /must be a number/);
});

test("a list is also read as hints and error messages write it", () => {
  const read = (text) => fromText({ type: "list" }, text);
  for (const text of ["*", '"*"', '["*"]']) assert.deepEqual(read(text), ["*"]);
  for (const text of ["SE, GB,", '"SE, GB"', '[ "SE", "GB" ]']) assert.deepEqual(read(text), ["SE", "GB"]);
  assert.deepEqual(read("http://[::1]"), ["http://[::1]"]);
});

test("labels are plain words", () => {
  const labels = ["api_key", "account_sid", "idle", "receipts.imap.url"].map(fullLabelOf);
  assert.deepEqual(labels, ["API key", "Account SID", "Idle", "Receipts: IMAP: URL"]);
});

test("a form starts with the required keys and the credentials", () => {
  // `!` marks a required key and `*` a secret.
  const essential = (keys) =>
    essentialKeys(
      keys.split(" ").map((key) => ({
        key: key.replace(/[!*]/, ""),
        required: key.endsWith("!"),
        type: key.endsWith("*") ? "secret" : "text",
      })),
    ).join(" ");
  assert.equal(essential("url! password* auth from! oauth2.url! oauth2.secret*"), "url password from");
  assert.equal(essential("topic! key_id key* streams"), "topic key_id key");
  assert.equal(essential("from! a.b.password* oauth2.url! oauth2.secret* oauth2.ca"), "from oauth2.url oauth2.secret");
});
