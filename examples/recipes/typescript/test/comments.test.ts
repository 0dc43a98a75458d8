import assert from "node:assert/strict";
import { beforeEach, describe, test } from "node:test";
import { type Belfry, unwrap } from "belfry-client";
import { type Comment, commentChanged } from "../comments.js";
import {
  belfry,
  categories,
  inbox,
  inEveryOrder,
  reset,
  settle,
  subjects,
  throughBelfryOutage,
  TIMESTAMP,
  waiting,
  withOneTimestamp,
} from "./support.js";

const POSTED: Comment = {
  id: "9",
  version: 1,
  changeId: "c1",
  status: "posted",
  documentId: "7",
  documentTitle: "Budget",
  authorId: "bob",
  authorName: "Bob",
  text: "Is travel included?",
  mentionedIds: ["ann"],
};
const WITHOUT_MENTION: Comment = { ...POSTED, mentionedIds: [] };
const EDITED: Comment = { ...POSTED, version: 2, changeId: "c2", text: "Are hotels included?" };
const DELETED: Comment = { ...POSTED, version: 3, changeId: "c3", status: "deleted" };
const RESTORED: Comment = { ...EDITED, version: 4, changeId: "c4" };

async function watchAndChange(client: Belfry, comment: Comment) {
  await belfry.subscribe("doc-7", ["ann", "bob", "cat"]);
  await commentChanged(client, comment);
}

async function assertNotifiedOf({ text, version }: Comment) {
  assert.deepEqual(await inbox("ann"), [`Bob mentioned you in Budget | ${text}`]);
  assert.deepEqual(await inbox("cat"), [`Bob commented on Budget | ${text}`]);
  assert.deepEqual(await inbox("bob"), []);
  const runs = [`ann at time_to_read, version ${version}`, `cat at unread, version ${version}`];
  assert.deepEqual(await waiting("comment"), runs);
}

async function assertNothingIsLeft() {
  assert.deepEqual([await inbox("ann"), await inbox("cat"), await waiting("comment")], [[], [], []]);
}

describe("comments", () => {
  beforeEach(reset);

  test("a watcher who is mentioned is told once", async () => {
    await watchAndChange(belfry, POSTED);
    await assertNotifiedOf(POSTED);
    assert.deepEqual([await subjects("ann"), await subjects("cat")], [[], []]);
  });

  test("a comment needs neither watchers nor mentions", async () => {
    await commentChanged(belfry, WITHOUT_MENTION);
    await assertNothingIsLeft();
  });

  test("an edit replaces the text", () =>
    inEveryOrder(watchAndChange, [POSTED, EDITED], () => assertNotifiedOf(EDITED)));

  test("an edit with the same timestamp replaces the text", async () => {
    await withOneTimestamp(watchAndChange, [POSTED, EDITED]);
    await assertNotifiedOf({ ...EDITED, version: TIMESTAMP });
    assert.deepEqual(await categories("comment-9"), Array(4).fill("comments"));
  });

  test("an edit turns a comment into a mention", () =>
    inEveryOrder(watchAndChange, [WITHOUT_MENTION, EDITED], () => assertNotifiedOf(EDITED)));

  test("a deletion leaves nothing in every order", () =>
    inEveryOrder(watchAndChange, [POSTED, EDITED, DELETED], assertNothingIsLeft));

  test("a restored comment outlasts its deletion in every order", () =>
    inEveryOrder(watchAndChange, [POSTED, DELETED, RESTORED], () => assertNotifiedOf(RESTORED)));

  test("a deletion reaches someone whose mention was removed", async () => {
    await commentChanged(belfry, POSTED);
    await settle();
    await commentChanged(belfry, { ...EDITED, mentionedIds: ["cat"] });
    assert.deepEqual(await waiting("comment"), ["cat at time_to_read, version 2"]);
    assert.deepEqual(await inbox("ann"), ["Bob mentioned you in Budget | Is travel included?"]);
    await commentChanged(belfry, DELETED);
    await assertNothingIsLeft();
  });

  test("someone who loses access gets no email", async () => {
    await watchAndChange(belfry, POSTED);
    await settle();
    const body = { filter: { recipient: "ann", group: "doc-7" }, runs: true, why: "access removed" };
    unwrap(await belfry.api.POST("/v1/cancellations", { body }));
    assert.deepEqual(await waiting("comment"), ["cat at unread, version 1"]);
  });

  test("a Belfry outage loses and doubles nothing", async () => {
    await throughBelfryOutage(watchAndChange, POSTED);
    await assertNotifiedOf(POSTED);
    await throughBelfryOutage(watchAndChange, DELETED);
    await assertNothingIsLeft();
  });
});
