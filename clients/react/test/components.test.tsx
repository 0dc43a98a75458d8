import "./dom.js";

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { act, cleanup, configure, fireEvent, render, screen, waitFor } from "@testing-library/react";
import { BelfryProvider, Inbox, Preferences, Toasts, useInbox, useUnreadCount } from "belfry-react";
import { SlackChannelPicker, SlackConnectButton } from "belfry-react";
import { type ReactNode, StrictMode } from "react";
import { renderToString } from "react-dom/server";

import { MockBelfry } from "./mock-belfry.js";

configure({ asyncUtilTimeout: 120_000 });

function app(mock: MockBelfry, children: ReactNode, workspace?: string) {
  return (
    <StrictMode>
      <BelfryProvider {...mock.options} workspace={workspace} onError={() => {}} texts={{ archive: "Put away" }}>
        {children}
      </BelfryProvider>
    </StrictMode>
  );
}

async function start(t: TestContext): Promise<MockBelfry> {
  t.after(cleanup);
  return MockBelfry.start(t);
}

async function press(label: string): Promise<void> {
  const button = await screen.findByLabelText(label);
  button.focus();
  fireEvent.click(button);
}

test("the bell counts live, opens a dialog, and uses one stream under StrictMode", async (t) => {
  const mock = await start(t);
  const Count = () => <p>count {useUnreadCount()}</p>;
  const children = () => [<Inbox key="bell" />, <Count key="count" />];
  const view = render(app(mock, children()));
  await waitFor(() => assert.equal(mock.streams.size, 1));
  view.rerender(app(mock, children()));
  mock.deliver("Hello");
  await press("Notifications, 1 unread");
  screen.getByText("count 1");
  const dialog = await screen.findByRole("dialog", { name: "Notifications" });
  fireEvent.click(screen.getByText("Mark all as read"));
  screen.getByText("count 0");
  await waitFor(() => assert.equal(mock.messages[0]?.state, "read"));
  fireEvent.keyDown(dialog, { key: "Escape" });
  await waitFor(() => assert.ok(document.activeElement?.classList.contains("belfry-bell")));
  assert.deepEqual([mock.count("GET /token"), mock.count("GET /v1/inbox/ann/stream")], [1, 1]);
  view.unmount();
  await mock.until(() => mock.streams.size === 0);
});

test("message text stays text, and only safe links are rendered", async (t) => {
  const mock = await start(t);
  const [markup, link] = ["<img src=x onerror=alert(1)>", "javascript:alert(1)"];
  mock.deliver(markup, { body: "<b>bold</b>", link, actions: [{ id: "run", title: "Run", link }] });
  mock.deliver("Order", { link: "#order" });
  const { container } = render(app(mock, <Inbox variant="inline" />));
  await screen.findByText(markup);
  screen.getByText("<b>bold</b>");
  assert.equal(container.querySelectorAll("img, b").length, 0);
  assert.deepEqual(
    [...container.querySelectorAll("a")].map(({ hash }) => hash),
    ["#order"],
  );
  fireEvent.click(screen.getByText("Order"));
  await waitFor(() => assert.equal(mock.messages[0]?.state, "read"));
});

test("archiving moves the focus on, and a failure brings the message back", async (t) => {
  const mock = await start(t);
  ["First", "Second"].forEach((title) => mock.deliver(title));
  mock.intercept = (request) => (request.startsWith("PUT") ? 503 : undefined);
  render(app(mock, <Inbox variant="inline" />));
  await press("Put away: Second");
  assert.ok(!screen.queryByText("Second"));
  assert.match(document.activeElement?.textContent ?? "", /^First/);
  await screen.findByText("Your change was not saved. Try again.");
  screen.getByText("Second");
});

test("a custom renderer replaces the row, under every filter", async (t) => {
  const mock = await start(t);
  mock.deliver("Hello");
  const inbox = (
    <Inbox variant="inline" renderMessage={({ state }, { archive }) => <button onClick={archive}>is {state}</button>} />
  );
  render(app(mock, inbox));
  fireEvent.click(await screen.findByText("is unread"));
  screen.getByText("No notifications yet");
  fireEvent.click(screen.getByText("Archived"));
  await screen.findByText("is archived");
});

test("preferences save each switch, lock required classes, and mute and leave topics", async (t) => {
  const mock = await start(t);
  render(app(mock, <Preferences topicTitle={(topic) => topic.replace("doc-", "Document ")} />));
  await press("Comments: Email");
  assert.equal(screen.getByLabelText<HTMLInputElement>("Comments: Email").checked, false);
  assert.equal(screen.getByLabelText<HTMLInputElement>("Sign-in codes: Email").disabled, true);
  for (const label of ["Mute: Document 7", "Leave: Document 8", "Leave topic: Document 8"]) await press(label);
  assert.ok(!screen.queryByText("Document 8"));
  await waitFor(() => {
    assert.equal(mock.classes[1]?.channels.email, false);
    assert.deepEqual(
      mock.topics.map(({ muted, subscribed }) => [muted, subscribed]),
      [
        [true, true],
        [false, false],
      ],
    );
  });
});

const emailOff = (name: string) => ({ [name]: { email: false } });
for (const { name, classes, label = "Marketing: Email", patch } of [
  { name: "a class beside its categories", patch: { row_only: emailOff("marketing") } },
  { name: "a class named with a category", classes: ["marketing", "news"], patch: { row_only: emailOff("marketing") } },
  { name: "a class named alone", classes: ["marketing"], patch: { categories: emailOff("marketing") } },
  { name: "a category", label: "News: Email", patch: { row_only: emailOff("news") } },
  { name: "a whole class", label: "Turn off all: Marketing", patch: { class_enabled: { marketing: false } } },
]) {
  test(`an opt-out says what it covers: ${name}`, async (t) => {
    const mock = await start(t);
    const row = () => ({ required: false, channels: { email: true }, channels_in_use: ["email"], class: "marketing" });
    mock.classes = [
      { ...row(), category: "marketing", title: "Marketing", class_enabled: true },
      { ...row(), category: "news", title: "News" },
    ];
    render(app(mock, <Preferences classes={classes} showTopics={false} />));
    await press(label);
    await waitFor(() => assert.deepEqual(mock.patches, [patch]));
  });
}

test("preferences can be loaded again after a failure, and omit topics that the token does not cover", async (t) => {
  const mock = await start(t);
  mock.intercept = (request) => (request.endsWith("topics") ? 403 : request.includes("preferences") ? 503 : undefined);
  render(app(mock, <Preferences />));
  const retry = await screen.findByText("Try again");
  await waitFor(() => assert.equal(mock.count("GET /v1/recipients/ann/topics"), 1));
  mock.intercept = () => undefined;
  fireEvent.click(retry);
  await screen.findByText("Comments");
  assert.ok(!screen.queryByText("Topics"));
});

test("a snoozed message has a filter of its own until its snooze is ended", async (t) => {
  const mock = await start(t);
  mock.deliver("Hello");
  render(app(mock, <Inbox variant="inline" />));
  await press("Snooze: Hello");
  assert.ok(!screen.queryByText("Snoozed"));
  fireEvent.click(screen.getByText("Until next week"));
  screen.getByText("No notifications yet");
  fireEvent.click(screen.getByText("Snoozed"));
  await screen.findByText(/^Snoozed until/);
  const until = new Date(mock.messages[0]?.snoozed_until ?? "");
  assert.deepEqual([until.getDay(), until.getHours()], [1, 9]);
  await press("End snooze: Hello");
  screen.getByText("1 unread");
  await waitFor(() => assert.equal(mock.messages[0]?.snoozed_until, undefined));
});

test("an avatar falls back to initials, and a completed action cannot be repeated", async (t) => {
  const mock = await start(t);
  const actor = { id: "bob", name: "émile de (Groot)", avatar_url: "/bob.png" };
  mock.deliver("Review", { actions: [{ id: "approve", title: "Approve" }] }, { actor });
  const completions: Promise<boolean>[] = [];
  function Reviews() {
    const { completeAction } = useInbox();
    return (
      <Inbox variant="inline" onActionClick={(action, { id }) => completions.push(completeAction(id, action.id))} />
    );
  }
  render(app(mock, <Reviews />));
  fireEvent.error(await screen.findByAltText(""));
  screen.getByText("ÉG");
  fireEvent.click(screen.getByText("Approve"));
  await press("Approve: Done");
  await waitFor(() => assert.deepEqual(mock.messages[0]?.completed_actions, ["approve"]));
  assert.equal(completions.length, 1);
});

test("a toast waits while it has the pointer or the focus", async (t) => {
  const mock = await start(t);
  mock.deliver("Old");
  const view = render(app(mock, <Toasts categories={["comments"]} durationMs={Infinity} />));
  await waitFor(() => assert.equal(mock.streams.size, 1));
  mock.deliver("Other", {}, { class: "news" });
  for (const title of ["Hovered", "Focused", "Ignored", "Queued"]) mock.deliver(title);
  await screen.findByText("Ignored");
  const titles = () => [...document.querySelectorAll(".belfry-message-title")].map((title) => title.textContent);
  const titlesAfter = (ms: number) => (act(() => t.mock.timers.tick(ms)), titles());
  t.mock.timers.enable({ apis: ["setTimeout"] });
  view.rerender(app(mock, <Toasts />));
  fireEvent.pointerEnter(screen.getByText("Hovered"));
  fireEvent.focus(screen.getByLabelText("Dismiss: Focused"));
  assert.deepEqual(titlesAfter(5_999), ["Hovered", "Focused", "Ignored"]);
  assert.deepEqual(titlesAfter(1), ["Hovered", "Focused", "Queued"]);
  fireEvent.pointerLeave(screen.getByText("Hovered"));
  assert.deepEqual(titlesAfter(6_000), ["Focused"]);
  fireEvent.blur(screen.getByLabelText("Dismiss: Focused"));
  assert.deepEqual(titlesAfter(6_000), []);
  t.mock.timers.reset();
});

test("switching the workspace removes the previous one's data in the same render", async (t) => {
  const mock = await start(t);
  mock.topics = [{ topic: "doc-7", title: "Budget", subscribed: true, muted: false }];
  mock.deliver("At Globex", {}, { brand: "globex" });
  const children = (
    <>
      <Inbox variant="inline" />
      <Toasts durationMs={Infinity} />
      <Preferences />
    </>
  );
  const view = render(app(mock, children, "acme"));
  await waitFor(() => assert.equal(mock.streams.size, 1));
  mock.deliver("At Acme", {}, { brand: "acme" });
  await screen.findByLabelText("Dismiss: At Acme");
  for (const text of ["Budget", "Comments"]) await screen.findByText(text);
  view.rerender(app(mock, children, "globex"));
  assert.doesNotMatch(view.container.textContent, /At Acme|Budget|Comments|1 unread/);
  await screen.findByText("At Globex");
  await waitFor(() => assert.deepEqual([...mock.streams.values()], [{ recipient: "ann", brand: "globex" }]));
  assert.ok(!screen.queryByLabelText(/Dismiss|At Acme/));
});

test("a suppressed switch is off and says why, and undoes only an unsubscribe that can be lifted", async (t) => {
  const mock = await start(t);
  render(app(mock, <Preferences />));
  const email = await screen.findByLabelText<HTMLInputElement>("Comments: Email");
  const reason = () => document.getElementById(email.getAttribute("aria-describedby") ?? "")?.textContent ?? "";
  const unsubscribe = { channel: "email", kind: "unsubscribe", since: "2026-03-04T12:00:00Z", can_lift: true } as const;
  for (const [kind, can_lift, text] of [
    ["hard_bounce", false, /could not be delivered/],
    ["complaint", false, /spam/],
    ["stop", false, /Reply START/],
    ["manual", false, /blocked/],
    ["unsubscribe", false, /can't be undone here/],
    ["unsubscribe", true, /You unsubscribed on .*2026/],
  ] as const) {
    mock.suppressions = [unsubscribe, { ...unsubscribe, kind, can_lift }];
    fireEvent.focus(window);
    await waitFor(() => assert.match(reason(), text));
    assert.equal(email.checked, false);
    fireEvent.click(email);
    assert.equal(email.checked, can_lift, kind);
  }
  await waitFor(() => assert.deepEqual(mock.suppressions, []));
  assert.deepEqual(
    mock.requests.filter((request) => !request.startsWith("GET")),
    ["POST /v1/preferences/ann/resubscribe"],
  );
});

test("someone whose address has bounced can still opt out for their other addresses", async (t) => {
  const mock = await start(t);
  mock.suppressions = [{ channel: "email", kind: "hard_bounce", since: "2026-03-04T12:00:00Z", can_lift: false }];
  render(app(mock, <Preferences />));
  const elsewhere = await screen.findByLabelText<HTMLInputElement>(/where this block does not apply/);
  for (const expected of [false, true]) {
    fireEvent.click(elsewhere);
    assert.equal(elsewhere.checked, expected);
    await waitFor(() => assert.equal(mock.classes[1]?.channels.email, expected));
  }
});

test("quiet hours that follow the profile's time zone still do after a change", async (t) => {
  const mock = await start(t);
  mock.quietHours = { start: "22:00", end: "07:00" };
  render(app(mock, <Preferences />));
  fireEvent.change(await screen.findByLabelText("From"), { target: { value: "21:00" } });
  fireEvent.click(screen.getByText("Save"));
  await waitFor(() => assert.deepEqual(mock.quietHours, { start: "21:00", end: "07:00" }));
});

test("a frequency is saved, and a workspace replaces the general quiet hours", async (t) => {
  const mock = await start(t);
  mock.frequencies = ["instant", "weekly"];
  mock.generalQuietHours = { start: "22:00", end: "07:00" };
  render(app(mock, <Preferences />, "acme"));
  await screen.findByText(/from your general settings/);
  const enter = (label: string, value: string) => fireEvent.change(screen.getByLabelText(label), { target: { value } });
  enter("Comments: Frequency", "weekly");
  enter("From", "07:00");
  screen.getByText("Choose two different times.");
  fireEvent.click(screen.getByText("Save"));
  enter("From", "20:30");
  enter("Time zone", "Asia/Tokyo");
  fireEvent.click(screen.getByText("Save"));
  await waitFor(() => assert.deepEqual(mock.quietHours, { start: "20:30", end: "07:00", time_zone: "Asia/Tokyo" }));
  assert.deepEqual([mock.frequency, mock.count("PATCH /v1/preferences/ann")], ["weekly", 2]);
  fireEvent.click(screen.getByLabelText("Quiet hours", { selector: "input" }));
  await screen.findByDisplayValue("22:00");
});

test("server-rendered markup hydrates without a mismatch, and then loads", async (t) => {
  const mock = await start(t);
  mock.deliver("Hello");
  const page = app(mock, [<Inbox key="bell" />, <Inbox key="list" variant="inline" />, <Preferences key="settings" />]);
  const container = document.body.appendChild(document.createElement("div"));
  const consoleError = t.mock.method(console, "error", () => {});
  container.innerHTML = renderToString(page);
  // React 18 warns about layout effects when it renders to a string beside a DOM. server.test.tsx has no DOM.
  consoleError.mock.resetCalls();
  const serverBell = container.querySelector(".belfry-bell");
  render(page, { container, hydrate: true });
  assert.ok((await screen.findByLabelText("Notifications, 1 unread")) === serverBell);
  const messages = consoleError.mock.calls.map((call) => String(call.arguments[0]));
  assert.deepEqual(
    messages.filter((message) => /hydrat|did not match/i.test(message)),
    [],
  );
});

test("WhatsApp has a switch where it is in use", async (t) => {
  const mock = await start(t);
  Object.assign(mock.classes[1] ?? {}, { channels: { whatsapp: true }, channels_in_use: ["whatsapp"] });
  render(app(mock, <Preferences />));
  await press("Comments: WhatsApp");
  await waitFor(() => assert.deepEqual(mock.classes[1]?.channels, { whatsapp: false }));
});

test("Slack reconnects although the popup is blocked, and disconnects after a confirmation", async (t) => {
  const mock = await start(t);
  const onConnect = t.mock.fn();
  t.mock.method(window, "open", () => null);
  mock.slack.connect("Old", "revoked");
  mock.intercept = (request) => (request.endsWith("/authorize") && mock.count(request) === 0 ? 503 : undefined);
  render(app(mock, <SlackConnectButton onConnect={onConnect} />, "acme"));
  await screen.findByText(/Old was revoked/);
  const button = screen.getByText("Connect Slack");
  fireEvent.click(button);
  await screen.findByText("Slack was not connected. Try again.");
  fireEvent.click(button);
  fireEvent.click(await screen.findByText("Cancel"));
  await screen.findByText(/Old was revoked/);
  assert.equal(screen.queryAllByRole("alert").length, 0);
  fireEvent.click(button);
  fireEvent.click(button);
  assert.equal((await screen.findByText("Open Slack")).getAttribute("href"), "https://slack.test/consent");
  mock.slack.connect("Acme");
  fireEvent.focus(window);
  await screen.findByText("Connected to Acme");
  assert.deepEqual([onConnect.mock.callCount(), screen.queryAllByRole("alert").length], [1, 0]);
  fireEvent.click(button);
  fireEvent.click(screen.getByText("Disconnect for everyone"));
  await screen.findByText("Not connected");
  assert.deepEqual([mock.slack.connection, document.activeElement === button], [undefined, true]);
});

const channelRows = () => [...document.querySelectorAll("li")].map((row) => row.textContent?.trim());

test("the channel picker fetches only the pages that it needs, and resumes after a rate limit", async (t) => {
  const mock = await start(t);
  const list = "GET /v1/recipients/ann/slack/channels";
  mock.slack.connect("Acme");
  mock.intercept = (request) => (request === list && mock.count(list) === 3 ? 429 : undefined);
  render(app(mock, <SlackChannelPicker pageSize={2} />, "acme"));
  await screen.findByText("2 shown, 0 selected");
  assert.equal(mock.count(list), 1);
  fireEvent.click(screen.getByText("Show more"));
  await screen.findByText("4 shown, 0 selected");
  assert.ok(document.activeElement === screen.getByLabelText("random"));
  fireEvent.change(screen.getByLabelText("Search channels"), { target: { value: "#Design" } });
  fireEvent.click(await screen.findByText("Try again"));
  await press("design-ops");
  assert.deepEqual([channelRows(), mock.count(list)], [["design", "design-ops"], 5]);
  await waitFor(() => assert.deepEqual([...mock.slack.destinations], [["slack:acme:DESIGN-OPS", "DESIGN-OPS"]]));
});

test("the channel picker lists stored channels first, removes them by their ids and rolls back a refusal", async (t) => {
  const mock = await start(t);
  mock.slack.connect("Acme");
  mock.slack.destinations.set("own/1", "SALES").set("own/2", "SALES").set("old", "C9");
  mock.intercept = (request) => (request.startsWith("PUT") ? 422 : undefined);
  render(app(mock, <SlackChannelPicker pageSize={3} />, "acme"));
  await screen.findByText("3 shown, 2 selected");
  await press("sales");
  await press("general");
  await screen.findByText("Your change was not saved. Try again.");
  mock.errors = [{ pointer: "/path/destination" }];
  await press("general");
  await screen.findByText(/Deselect one first/);
  screen.getByText("3 shown, 1 selected");
  assert.deepEqual(channelRows(), ["sales", "C9 Not found in Slack", "general"]);
  assert.deepEqual([...mock.slack.destinations.keys()], ["old"]);
});
