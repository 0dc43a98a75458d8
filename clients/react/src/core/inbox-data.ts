// An inbox as the client holds it, and the changes that it shows before the server confirms them.

export type MessageState = "unread" | "read" | "archived";
/** `all` is every message that is neither archived nor snoozed. */
export type InboxFilter = "all" | "unread" | "archived";
export type ListFilter = InboxFilter | "snoozed";
export type ListKey = ListFilter | `${ListFilter},${string}`;
/** Names of categories. An empty list stands for all. */
export type Categories = readonly string[];
export type MessageEdit = (message: Message) => Partial<Message>;

/** The person who caused a message. */
export interface Actor {
  id: string;
  name?: string;
  avatar_url?: string;
}

export interface MessageAction {
  id: string;
  title: string;
  link?: string;
}

export interface Message {
  id: string;
  notification: string;
  class: string;
  /** The message's category, or else its class. */
  category: string;
  brand?: string;
  actor?: Actor;
  state: MessageState;
  created_at: string;
  snoozed_until?: string;
  /** The ids of the completed `content.actions`. */
  completed_actions?: string[];
  /** The push payload. All of it is plain text; pass links through `safeLink`. */
  content: {
    title?: string;
    body?: string;
    link?: string;
    image?: string;
    actions?: MessageAction[];
    data?: Record<string, unknown>;
  };
}

export interface MessageList {
  /** Newest first. */
  messages: readonly Message[];
  hasMore: boolean;
}

export interface CategoryCounts {
  category: string;
  unread: number;
  snoozed: number;
}

export interface InboxData {
  /** The lists that have been loaded: `all`, and those that are being watched. */
  lists: Partial<Record<ListKey, MessageList>>;
  unreadCount: number;
  /** Includes the messages that are not loaded. */
  counts: readonly CategoryCounts[];
  connection: "connecting" | "live" | "reconnecting";
}

/** Returns the key of a list in `lists`. Without categories, that is the filter. */
export function listKey(filter: ListFilter, categories: Categories = []): ListKey {
  return [filter, ...categories].join(",") as ListKey;
}

export function parseListKey(key: ListKey): { filter: ListFilter; categories: Categories } {
  const [filter, ...categories] = key.split(",");
  return { filter: filter as ListFilter, categories };
}

export function includesCategory(categories: Categories, category: string): boolean {
  return categories.length === 0 || categories.includes(category);
}

/** Returns the number of unread messages in the categories, including those that are not loaded. */
export function countUnread(inbox: Pick<InboxData, "counts" | "unreadCount">, categories: Categories = []): number {
  if (categories.length === 0) return inbox.unreadCount;
  const groups = inbox.counts.filter(({ category }) => categories.includes(category));
  return Math.max(
    0,
    groups.reduce((sum, { unread }) => sum + unread, 0),
  );
}

const folderOf = (message: Message) => (message.snoozed_until ? "snoozed" : message.state);

function isListed(message: Message, key: ListKey): boolean {
  const { filter } = parseListKey(key);
  const folder = folderOf(message);
  return filter === "all" ? folder === "unread" || folder === "read" : folder === filter;
}

/** Returns the inbox after `edit` has changed the selected messages among those that are loaded. */
export function withEdit(inbox: InboxData, isSelected: (message: Message) => boolean, edit: MessageEdit): InboxData {
  const differences = new Map<string, CategoryCounts>();
  const apply = (message: Message) => {
    if (!isSelected(message)) return message;
    const edited = { ...message, ...edit(message) };
    const gain = (folder: ListFilter) => Number(folderOf(edited) === folder) - Number(folderOf(message) === folder);
    differences.set(message.id, { category: message.category, unread: gain("unread"), snoozed: gain("snoozed") });
    return edited;
  };
  const lists: InboxData["lists"] = {};
  for (const [key, list] of Object.entries(inbox.lists) as [ListKey, MessageList][]) {
    lists[key] = { ...list, messages: list.messages.map(apply).filter((message) => isListed(message, key)) };
  }
  const unreadCount = [...differences.values()].reduce((sum, { unread }) => sum + unread, inbox.unreadCount);
  const counts = sumByCategory([...inbox.counts, ...differences.values()]);
  return { ...inbox, lists, counts, unreadCount: Math.max(0, unreadCount) };
}

/** Returns the inbox after all unread messages in the categories have been read. */
export function withAllRead(inbox: InboxData, categories: Categories): InboxData {
  const isSelected = (message: Message) =>
    folderOf(message) === "unread" && includesCategory(categories, message.category);
  return {
    ...withEdit(inbox, isSelected, () => ({ state: "read" })),
    counts: inbox.counts.map((item) => (includesCategory(categories, item.category) ? { ...item, unread: 0 } : item)),
    unreadCount: Math.max(0, inbox.unreadCount - countUnread(inbox, categories)),
  };
}

export function sumByCategory(groups: readonly CategoryCounts[]): CategoryCounts[] {
  const sums = new Map<string, CategoryCounts>();
  for (const { category, unread, snoozed } of groups) {
    const sum = sums.get(category) ?? { unread: 0, snoozed: 0 };
    sums.set(category, { category, unread: sum.unread + unread, snoozed: sum.snoozed + snoozed });
  }
  return [...sums.values()];
}
