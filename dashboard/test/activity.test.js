import assert from "node:assert/strict";
import { test } from "node:test";
import { importSource } from "./import-source.js";

const { loadFeedPage } = await importSource("activity/feed.ts");
const { filtersInLink, toRequest } = await importSource("activity/filters.ts");
const { findDuplicates } = await importSource("activity/detail/duplicates.ts");
const { recipientLabels } = await importSource("activity/labels.ts");
const { headlineOf } = await importSource("activity/detail/outcome.ts");

const NOW = Date.parse("2026-01-01T12:00:00Z");
const row = (id, state, ended, created_at = "2026-01-01T11:59:00Z") => ({
  id,
  created_at,
  deliveries: [{ state, ended }],
});

/** A server that gives these answers in turn, and records the requests as they would be sent. */
function serverWith(...answers) {
  const requests = [];
  const list = async (filters) => {
    requests.push(JSON.parse(JSON.stringify(filters)));
    return { data: [], refreshed: [], names: {}, ...answers.shift() };
  };
  return { list, requests };
}

test("a link cannot set a filter that identifies a person", () => {
  const query = { address: "a@example.com", recipient: "ann", open: "ntf_1", channel: "sms" };
  assert.deepEqual(filtersInLink(query, "failed"), { state: "failed", channel: "sms" });
});

test("a period becomes a start time, and an unknown one is ignored", () => {
  assert.deepEqual(toRequest({ since: "1h" }, NOW), { accepted_from: "2026-01-01T11:00:00.000Z" });
  assert.deepEqual(toRequest({ since: "ever", class: "code" }, NOW), { class: "code" });
});

test("the tail reads again only the rows that can change, and keeps its place", async () => {
  const rows = [row("a", "queued", false), row("b", "accepted", true), row("c", "failed", true)];
  const shown = { rows: [...rows, row("d", "accepted", true, "2025-01-01T00:00:00Z")], head: "a", next: "older" };
  const { list, requests } = serverWith({ unchanged: true, head: "a", refreshed: [row("b", "delivered", true)] });
  const page = await loadFeedPage(list, {}, { shown, now: NOW });
  assert.deepEqual(requests, [{ head: "a", refresh: ["a", "b"] }]);
  assert.deepEqual(
    page.rows.map(({ deliveries }) => deliveries[0].state),
    ["queued", "delivered", "failed", "accepted"],
  );
  assert.equal(page.next, "older");
});

test("what arrives while empty pages are skipped is found by the next poll", async () => {
  const { list, requests } = serverWith(
    { head: "a", next_cursor: "1" },
    { head: "b", data: [row("z", "failed", true)] },
  );
  const page = await loadFeedPage(list, { group: "g" }, { now: NOW });
  assert.deepEqual(requests, [{ group: "g" }, { group: "g", cursor: "1" }]);
  assert.deepEqual([page.head, page.rows.length], ["a", 1]);
});

test("a delivery that may have arrived is never called unsent", () => {
  assert.equal(headlineOf({ state: "cancelled", may_have_arrived: false }), "Not sent: it was cancelled");
  for (const state of ["queued", "deferred", "failed", "expired", "suppressed", "cancelled", "superseded", "unknown"]) {
    assert.match(headlineOf({ state, may_have_arrived: true }), /may have arrived/);
  }
});

test("a retry counts as a second copy only after an outcome that stayed unknown", () => {
  const verdicts = (...timeline) =>
    findDuplicates({ deliveries: [{ timeline, slot: "email", may_have_arrived: true }] }, [], String).map(
      ({ verdict }) => verdict,
    );
  const attempt = (outcome) => ({ what: "attempt", outcome });
  assert.deepEqual(verdicts(attempt("not_accepted"), attempt("accepted")), []);
  assert.deepEqual(verdicts(attempt("unknown"), { what: "looked_up", found: false }, attempt("accepted")), []);
  assert.deepEqual(verdicts(attempt("unknown"), attempt("accepted")), ["Resent after an unknown outcome"]);
  assert.deepEqual(verdicts(attempt("unknown"), { what: "sent_again", by: "ada" }, attempt("accepted")), [
    "Sent again",
  ]);
});

test("an inbox message does not repeat its recipient as a masked address", () => {
  const deliveries = [{ channel: "inbox", address: "a…" }];
  assert.deepEqual(recipientLabels({ recipient: "ann", deliveries }), ["ann", undefined]);
  deliveries.push({ channel: "email", address: "a…@example.com" });
  assert.deepEqual(recipientLabels({ recipient: "ann", deliveries }), ["ann", "a…@example.com"]);
});
