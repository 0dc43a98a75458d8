import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { type ClientOptions, countUnread, createClient, type InboxStore, listKey, safeLink } from "belfry-react/core";

import { MockBelfry } from "./mock-belfry.js";

interface Observable<State> {
  subscribe: (listener: () => void) => () => void;
  getSnapshot: () => State;
}

/** Resolves once `condition` holds. The store stays subscribed until the test ends. */
function until<State>(t: TestContext, store: Observable<State>, condition: (state: State) => unknown): Promise<State> {
  return new Promise((resolve) => {
    const check = () => condition(store.getSnapshot()) && resolve(store.getSnapshot());
    t.after(store.subscribe(check));
    check();
  });
}

async function connect(t: TestContext, titles: string[], pageSize?: number) {
  const mock = await MockBelfry.start(t);
  titles.forEach((title) => mock.deliver(title));
  const client = createClient({ ...mock.options, pageSize });
  await until(t, client.inbox, ({ connection }) => connection === "live");
  return { mock, ...client };
}

function shown(inbox: InboxStore): string[] | undefined {
  return inbox.getSnapshot().lists.all?.messages.map(({ id, state }) => `${id} ${state}`);
}

/** Holds back the next response to `request`, until the returned function is called with its fate. */
function hold(mock: MockBelfry, request: string): (status?: number) => void {
  let release: (status?: number) => void = () => {};
  const gate = new Promise<number | undefined>((resolve) => (release = resolve));
  mock.intercept = (name) => {
    if (name !== request) return undefined;
    mock.intercept = () => undefined;
    return gate;
  };
  return release;
}

test("new and removed messages show without a refresh", async (t) => {
  const { mock, inbox } = await connect(t, ["a"]);
  mock.deliver("b");
  await until(t, inbox, ({ unreadCount }) => unreadCount === 2);
  assert.deepEqual(shown(inbox), ["b unread", "a unread"]);
  mock.messages.pop();
  mock.notify();
  await until(t, inbox, ({ unreadCount }) => unreadCount === 1);
  assert.deepEqual(shown(inbox), ["b unread"]);
});

test("lists are paged and filtered, and marking all as read includes unloaded messages", async (t) => {
  const { mock, inbox } = await connect(t, ["a", "b", "c", "d", "e"], 2);
  await Promise.all([inbox.loadMore(), inbox.loadMore()]);
  assert.deepEqual([shown(inbox)?.length, inbox.getSnapshot().lists.all?.hasMore], [4, true]);
  await inbox.archive("e");
  inbox.watch("archived");
  const { lists } = await until(t, inbox, ({ lists }) => lists.archived);
  assert.equal(lists.archived?.messages[0]?.id, "e");
  assert.equal(await inbox.markAllRead(), true);
  assert.deepEqual(
    mock.messages.map(({ state }) => state),
    ["archived", "read", "read", "read", "read"],
  );
});

test("an inbox of more than 200 messages is listed and marked to its end", async (t) => {
  const ids = Array.from({ length: 203 }, (_, index) => `m${index}`);
  const { mock, inbox } = await connect(t, ids);
  while (inbox.getSnapshot().lists.all?.hasMore) await inbox.loadMore();
  assert.equal(new Set(shown(inbox)).size, 203);
  assert.equal(await inbox.markAllRead(), true);
  assert(mock.messages.every(({ state }) => state === "read"));
});

test("without a subscriber, marking all as read includes what has arrived since the last call", async (t) => {
  const mock = await MockBelfry.start(t);
  const { inbox } = createClient(mock.options);
  for (const id of ["a", "b"]) {
    mock.deliver(id);
    assert.equal(await inbox.markAllRead(), true);
    assert(mock.messages.every(({ state }) => state === "read"));
  }
});

test("a failed request for the counts fails the load", async (t) => {
  const mock = await MockBelfry.start(t);
  mock.deliver("a");
  mock.intercept = (request) => (request.endsWith("/counts") ? 404 : undefined);
  const { inbox } = createClient({ ...mock.options, onError: () => {} });
  assert.equal(await inbox.refresh(), false);
});

test("categories are listed, counted and marked beyond the loaded page", async (t) => {
  const mock = await MockBelfry.start(t);
  for (const id of ["a", "b", "c"]) mock.deliver(id, {}, { class: id === "c" ? "comments" : "mentions" });
  const onError = t.mock.fn();
  const { inbox } = createClient({ ...mock.options, pageSize: 1, onError });
  const categories = ["mentions", "reviews"];
  const key = listKey("all", categories);
  const counts = () => [countUnread(inbox.getSnapshot(), categories), countUnread(inbox.getSnapshot())];
  inbox.watch(key);
  t.after(inbox.onMessage(() => {}));
  const { lists } = await until(t, inbox, ({ connection }) => connection === "live");
  assert.deepEqual([lists[key]?.messages.map(({ id }) => id), lists[key]?.hasMore, counts()], [["b"], true, [2, 3]]);
  const marked = inbox.markCategoriesRead(categories);
  assert.deepEqual([counts(), await marked, counts()], [[0, 1], true, [0, 1]]);
  assert.deepEqual(
    mock.messages.map(({ state }) => state),
    ["unread", "read", "read"],
  );
  mock.deliver("d", {}, { class: "reviews" });
  await until(t, inbox, ({ unreadCount }) => unreadCount === 2);
  assert.deepEqual([counts(), onError.mock.callCount()], [[1, 2], 0]);
});

test("marking all as read spares a message that arrives after the click", async (t) => {
  const { mock, inbox } = await connect(t, ["a"]);
  const marked = inbox.markAllRead();
  mock.deliver("b");
  await marked;
  await inbox.refresh();
  assert.deepEqual(shown(inbox), ["b unread", "a read"]);
});

test("only new messages are announced, once, and not those found on reconnecting", async (t) => {
  const { mock, inbox } = await connect(t, ["a", "b", "c"], 2);
  mock.deliver("archived", {}, { state: "archived" });
  mock.deliver("snoozed", {}, { snoozed_until: "2100-01-01T00:00:00Z" });
  const announced: string[] = [];
  t.after(inbox.onMessage(({ id }) => announced.push(id)));
  await inbox.refresh();
  await Promise.all([inbox.loadMore(), inbox.markUnread("archived"), inbox.unsnooze("snoozed")]);
  await inbox.loadMore();
  for (const id of ["d", "e"]) mock.deliver(id);
  await until(t, inbox, ({ unreadCount }) => unreadCount === 7);
  mock.endStreams();
  mock.deliver("missed");
  await mock.until(() => mock.count("GET /v1/inbox/ann/stream") === 2);
  mock.deliver("f");
  await until(t, inbox, ({ unreadCount }) => unreadCount === 9);
  assert.deepEqual(announced, ["d", "e", "f"]);
});

test("an id with reserved characters is one path segment", async (t) => {
  const mock = await MockBelfry.start(t);
  mock.recipient = "auth0|64f/x+y=";
  const { inbox, preferences, topics } = createClient(mock.options);
  for (const store of [inbox, preferences, topics]) assert.equal(await store.refresh(), true);
  assert.equal(mock.count("GET /v1/inbox/auth0%7C64f%2Fx%2By%3D"), 1);
});

test("a token that is not for the workspace is refused", async () => {
  for (const brand of [undefined, "globex"]) {
    const getToken = async () => ({ recipient: "ann", token: "rcp_1", brand });
    const { inbox } = createClient({ url: "", getToken, workspace: "acme", onError: () => {} });
    await inbox.refresh();
    assert.match(inbox.getSnapshot().error?.message ?? "", /`brand` is the workspace "acme"/);
  }
});

test("a failed change is rolled back without undoing a later one", async (t) => {
  const { mock, inbox } = await connect(t, ["a", "b"]);
  const release = hold(mock, "PUT /v1/inbox/ann/state");
  const results = Promise.all([inbox.archive("a"), inbox.markRead("b")]);
  assert.deepEqual([shown(inbox), inbox.getSnapshot().unreadCount], [["b read"], 0]);
  release(503);
  assert.deepEqual(await results, [false, true]);
  const { unreadCount, saveError } = inbox.getSnapshot();
  assert.deepEqual([shown(inbox), unreadCount, saveError?.status], [["b read", "a unread"], 1, 503]);
});

test("a slow load does not overwrite a change that was saved meanwhile", async (t) => {
  const mock = await MockBelfry.start(t);
  const { preferences } = createClient(mock.options);
  await preferences.refresh();
  const release = hold(mock, "GET /v1/preferences/ann");
  const loaded = preferences.refresh();
  await mock.until(() => mock.count("GET /v1/preferences/ann") === 2);
  await preferences.setChannel("comments", "email", false);
  const seen = new Set();
  t.after(preferences.subscribe(() => seen.add(preferences.getSnapshot().classes[0]?.channels.email)));
  release();
  await loaded;
  assert.deepEqual([...seen], [false]);
});

test("the stream reconnects after failures, with a new token, and catches up", async (t) => {
  const { mock, inbox } = await connect(t, ["a"]);
  mock.intercept = () => 503;
  mock.expireTokens();
  mock.endStreams();
  mock.deliver("b");
  const offline = await until(t, inbox, ({ connection }) => connection === "reconnecting");
  assert.deepEqual([offline.status, offline.error?.code, shown(inbox)], ["ready", "token", ["a unread"]]);
  mock.intercept = () => undefined;
  const online = await until(t, inbox, ({ connection }) => connection === "live");
  assert.deepEqual([online.error, shown(inbox)], [undefined, ["b unread", "a unread"]]);
});

test("reconnection delays double up to the maximum", async (t) => {
  const delays: number[] = [];
  t.mock.method(Math, "random", () => 1);
  t.mock.method(globalThis, "setTimeout", (callback: () => void, delay: number) => {
    if (delays.push(delay) < 7) setImmediate(callback);
  });
  const getToken = () => Promise.reject(new Error("signed out"));
  const { inbox } = createClient({ url: "", getToken, onError: () => {} });
  await until(t, inbox, () => delays.length === 6);
  assert.deepEqual(delays.slice(0, 6), [1_000, 2_000, 4_000, 8_000, 16_000, 30_000]);
});

test("concurrent requests share a token, which is replaced before it expires", async (t) => {
  const mock = await MockBelfry.start(t);
  const getToken = async () => {
    const token = (await (await fetch(`${mock.url}/token`)).json()) as { recipient: string; token: string };
    return { ...token, expires_at: new Date(Date.now() + 3_600_000).toISOString() };
  };
  const { preferences, topics } = createClient({ url: `${mock.url}/`, getToken });
  const refreshBoth = () => Promise.all([preferences.refresh(), topics.refresh()]);
  assert.deepEqual([await refreshBoth(), mock.count("GET /token")], [[true, true], 1]);
  const later = Date.now() + 3_590_000;
  t.mock.method(Date, "now", () => later);
  assert.deepEqual([await refreshBoth(), mock.count("GET /token")], [[true, true], 2]);
});

test("a token for another recipient drops the previous one's data and changes", async (t) => {
  const { mock, inbox } = await connect(t, ["a", "b"]);
  mock.recipient = "bob";
  mock.expireTokens();
  assert.deepEqual(await Promise.all([inbox.archive("a"), inbox.archive("b")]), [false, false]);
  await until(t, inbox, ({ connection }) => connection === "live");
  assert.deepEqual([shown(inbox), mock.count("PUT /v1/inbox/bob/state")], [[], 0]);
});

test("subscribers share one stream, which closes with the last of them", async (t) => {
  const mock = await MockBelfry.start(t);
  const { inbox } = createClient(mock.options);
  await new Promise<void>((resolve) => {
    const first = inbox.subscribe(() => {});
    const second = inbox.subscribe(() => {
      if (inbox.getSnapshot().connection !== "live") return;
      first();
      second();
      resolve();
    });
  });
  await mock.until(() => mock.streams.size === 0);
  assert.equal(mock.count("GET /v1/inbox/ann/stream"), 1);
});

test("push services are one switch, and required classes come last", async (t) => {
  const mock = await MockBelfry.start(t);
  const { preferences } = createClient(mock.options);
  const { classes } = await until(t, preferences, ({ status }) => status === "ready");
  assert.deepEqual(classes, [
    { name: "comments", title: "Comments", required: false, channels: { email: true, push: true, inbox: true } },
    { name: "code", title: "Sign-in codes", required: true, channels: { email: true } },
  ]);
  await preferences.setChannel("comments", "push", false);
  assert.deepEqual(mock.classes[1]?.channels, { email: true, apns: false, fcm: false, inbox: true });
});

test("topics are paged across short pages", async (t) => {
  const mock = await MockBelfry.start(t);
  mock.topics = Array.from({ length: 70 }, (_, index) => ({ topic: `t${index}`, subscribed: true, muted: false }));
  const { topics } = createClient(mock.options);
  await topics.refresh();
  assert.deepEqual([topics.getSnapshot().topics.length, topics.getSnapshot().hasMore], [50, true]);
  await topics.loadMore();
  assert.deepEqual([topics.getSnapshot().topics, topics.getSnapshot().hasMore], [mock.topics, false]);
});

test("invalid options and token responses are named", async () => {
  assert.throws(() => createClient({ url: "" } as ClientOptions), /either `tokenUrl` or `getToken`/);
  assert.throws(() => createClient({ url: "", tokenUrl: "/token", pageSize: 201 }), /`pageSize`/);
  const { topics } = createClient({ url: "", getToken: async () => "rcp_1" as never, onError: () => {} });
  assert.equal(await topics.refresh(), false);
  assert.match(topics.getSnapshot().error?.message ?? "", /Expected `{ recipient, token }`/);
});

test("only relative links and safe schemes pass", () => {
  for (const link of ["https://example.com/a", "/orders/42", "#top", "mailto:ann@example.com", "tel:+15550100"]) {
    assert.equal(safeLink(link), link);
  }
  for (const link of ["javascript:void 0", " JaVa\nScript:void 0", "data:text/html,x", "shop://42", "http://", "", 7]) {
    assert.equal(safeLink(link), undefined, String(link));
  }
});
