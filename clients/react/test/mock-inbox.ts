// The inbox routes of the mock server.

import type { Message, MessageState } from "belfry-react/core";

interface Change {
  id?: string;
  ids?: string[];
  state: MessageState;
  up_to?: string;
  category?: string;
  until: string;
  action: string;
}

const folderOf = (message: Message) => (message.snoozed_until ? "snoozed" : message.state);

const inCategories = (messages: Message[], names?: string | null) =>
  messages.filter(({ category }) => !names || names.split(",").includes(category));

export const countIn = (messages: Message[], folder: string) =>
  messages.filter((message) => folderOf(message) === folder).length;

export function list(messages: Message[], query: URLSearchParams) {
  const folder = query.has("snoozed") ? "snoozed" : query.get("state");
  const folders = folder ? [folder] : ["unread", "read"];
  const selected = inCategories(messages, query.get("category"));
  const matching = selected.filter((message) => folders.includes(folderOf(message)));
  const start = Number(query.get("cursor"));
  const end = start + Math.min(200, Number(query.get("limit")));
  const has_more = end < matching.length;
  return {
    data: matching.slice(start, end),
    has_more,
    next_cursor: has_more ? String(end) : undefined,
    unread: countIn(selected, "unread"),
  };
}

export function counts(messages: Message[]) {
  const toGroup = (message: Message) => ({
    category: message.category,
    unread: countIn([message], "unread"),
    snoozed: countIn([message], "snoozed"),
  });
  return { groups: messages.map(toGroup) };
}

export function change(messages: Message[], route: string, body: Change): void {
  if (route === "POST /v1/inbox/mark-all") {
    const start = body.up_to ? messages.findIndex(({ id }) => id === body.up_to) : 0;
    for (const message of inCategories(messages.slice(start), body.category)) {
      if (folderOf(message) === "unread") message.state = body.state;
    }
  }
  const fields = {
    "PUT /v1/inbox/state": { state: body.state },
    "POST /v1/inbox/complete": { state: "read", completed_actions: [body.action] },
    "POST /v1/inbox/snooze":
      Date.parse(body.until) > Date.now()
        ? { snoozed_until: body.until }
        : { snoozed_until: undefined, state: "unread" },
  }[route];
  for (const message of messages) if ((body.ids ?? [body.id]).includes(message.id)) Object.assign(message, fields);
}
