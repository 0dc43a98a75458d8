// Reads an inbox. One in the format of version 0.2 fits in a page, and is filtered and counted here.

import { toBelfryError } from "./errors.js";
import {
  type Categories,
  type CategoryCounts,
  categoryOf,
  includesCategory,
  type ListFilter,
  type Message,
  sumByCategory,
} from "./inbox-data.js";
import type { Session } from "./session.js";

/** The number of messages that one request can list or mark. */
export const MAX_PAGE_SIZE = 200;

export interface ListQuery {
  filter: ListFilter;
  categories?: Categories;
  limit: number;
}

interface Page {
  data: Message[];
  has_more: boolean;
}

export interface InboxPage extends Page {
  next_cursor?: string;
  unread: number;
  last_event_id: string;
}

export async function fetchList(session: Session, list: ListQuery, cursor?: string): Promise<InboxPage> {
  const { filter, categories = [], limit } = list;
  const query = new URLSearchParams({ limit: String(Math.min(limit, MAX_PAGE_SIZE)) });
  if (filter === "snoozed") query.set("snoozed", "true");
  else if (filter !== "all") query.set("state", filter);
  if (categories.length > 0) query.set("category", categories.join(","));
  if (cursor) query.set("cursor", cursor);
  const page = await session.json<InboxPage>(`inbox/{id}?${query}`);
  if (limit <= MAX_PAGE_SIZE || !page.next_cursor) return page;
  const rest = await fetchList(session, { ...list, limit: limit - MAX_PAGE_SIZE }, page.next_cursor);
  return { ...page, data: [...page.data, ...rest.data], has_more: rest.has_more, next_cursor: rest.next_cursor };
}

export async function fetchLegacyList(session: Session, { filter, categories = [], limit }: ListQuery): Promise<Page> {
  if (filter === "snoozed") return { data: [], has_more: false };
  if (categories.length === 0) return fetchList(session, { filter, limit });
  const { data } = await fetchList(session, { filter, limit: MAX_PAGE_SIZE });
  const matching = data.filter((message) => includesCategory(categories, categoryOf(message)));
  return { data: matching.slice(0, limit), has_more: matching.length > limit };
}

/** Counts each category's messages, which also reveals the inbox's format. `newest` is the start of the list `all`. */
export async function fetchCounts(session: Session, newest: InboxPage, mayBeLegacy: boolean) {
  if (newest.data.every(({ category }) => category)) {
    try {
      const { groups } = await session.json<{ groups: CategoryCounts[] }>("inbox/{id}/counts");
      return { counts: sumByCategory(groups), isLegacy: false };
    } catch (cause) {
      // Version 0.2 sends no CORS headers for a route that it lacks, so a browser reports no status.
      const { status = 404 } = toBelfryError(cause);
      // It also lists no message with a category.
      if (status !== 409 && !(status === 404 && mayBeLegacy && newest.data.length === 0)) throw cause;
    }
  }
  let unread = newest.data.filter(({ state }) => state === "unread");
  if (unread.length < newest.unread)
    unread = (await fetchList(session, { filter: "unread", limit: newest.unread })).data;
  const counts = sumByCategory(unread.map((message) => ({ category: categoryOf(message), unread: 1, snoozed: 0 })));
  return { counts, isLegacy: true };
}
