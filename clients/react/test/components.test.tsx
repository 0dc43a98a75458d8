import "./dom.js";

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { cleanup, configure, fireEvent, render, screen, waitFor } from "@testing-library/react";
import { BelfryProvider, Inbox, Preferences, useUnreadCount } from "belfry-react";
import { type ReactNode, StrictMode } from "react";
import { renderToString } from "react-dom/server";

import { MockBelfry } from "./mock-belfry.js";

configure({ asyncUtilTimeout: 120_000 });

function app(mock: MockBelfry, children: ReactNode) {
  return (
    <StrictMode>
      <BelfryProvider {...mock.options} onError={() => {}} texts={{ archive: "Put away" }}>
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
