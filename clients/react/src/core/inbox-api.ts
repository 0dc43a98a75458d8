// Reads an inbox.

import { type Categories, type CategoryCounts, type ListFilter, type Message, sumByCategory } from "./inbox-data.js";
import type { Session } from "./session.js";

/** The number of messages that one request can list or mark. */
export const MAX_PAGE_SIZE = 200;

export interface ListQuery {
  filter: ListFilter;
  categories?: Categories;
  limit: number;
}

export interface InboxPage {
  data: Message[];
  has_more: boolean;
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

export async function fetchCounts(session: Session): Promise<CategoryCounts[]> {
  const { groups } = await session.json<{ groups: CategoryCounts[] }>("inbox/{id}/counts");
  return sumByCategory(groups);
}
