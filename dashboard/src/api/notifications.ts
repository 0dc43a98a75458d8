// Notifications and their deliveries. Addresses in them are always masked.
import { get, request, unlessMissing, type ApiError } from "./client";
import { firstWithRows, type Page } from "./paging";
import type { Schemas } from "./schema";

/** The dashboard adds entries with Unix times, and the outcome `in_outbox`. */
export type TimelineEntry = Omit<Schemas["TimelineEntry"], "at" | "outcome"> & {
  at: string | number;
  outcome?: string;
};

export type Delivery = Schemas["Delivery"];
export type Notification = Schemas["Notification"];

/** A rule that delays a delivery. Without `opens`, it lasts until someone lifts it. */
export interface BlockingRule {
  rule: string;
  name: string | null;
  opens: number | null;
}

/** What the dashboard knows about a notification beyond the public API. */
export interface Diagnostics {
  repeats: { at: number; hop: string; by?: string }[];
  deliveries: Record<string, { lease_ms: number; waits: BlockingRule[] }>;
  /** Whether the user sent it to themselves. */
  own_test?: boolean;
  /** Whether support may not open its content. */
  sensitive?: boolean;
}

/** Other notifications with the same content that may have reached the same address. */
export interface SameContent {
  data: { id: string; apart_ms: number; asked_by?: string | null }[];
  is_complete: boolean;
}

export interface ContentSummary {
  to: string | null;
  name: string | null;
  subject: string | null;
  hidden: "login_code" | "purged" | null;
}

/** Display names by id. */
export type Names = ReadonlyMap<string, string>;

/** The filters of a search, by their names in the API. */
export type Filters = Record<string, string | string[] | boolean | undefined>;

export interface ActivityPage extends Page<Notification> {
  /** The newest notification, whether or not it matches. */
  head: string;
  /** Nothing has arrived since the request's `head`, so `data` is empty. */
  unchanged: boolean;
  refreshed: Notification[];
  names: Record<string, string>;
}

export const MAX_IDS_PER_REQUEST = 50;

export const isWaiting = ({ state }: { state: string }): boolean => ["scheduled", "queued", "deferred"].includes(state);

export const listActivity = (filters: Filters) =>
  request<ActivityPage>("POST", "/admin/api/activity", { body: filters });

/** The newest matches, however far back they are. */
export const searchNotifications = (filters: Filters) =>
  firstWithRows(
    (cursor) => request<Page<Notification>>("POST", "/v1/notifications/search", { body: { ...filters, cursor } }),
    undefined,
    Infinity,
  );

/** For text that may not be valid as what it is searched as. Any other failure must not look like "no matches". */
export const emptyIfInvalid = <T>(page: Promise<Page<T>>): Promise<Page<T>> =>
  page.catch((error: ApiError) => (error.status === 422 ? { data: [] } : Promise.reject(error)));

/** `id` is that of a notification, or of one of its deliveries. */
export const readNotification = (id: string) =>
  unlessMissing(
    get<Notification>(`/v1/${id.startsWith("dlv_") ? "deliveries" : "notifications"}/${encodeURIComponent(id)}`),
  );

export const readDiagnostics = (id: string) => get<Diagnostics>(`/admin/api/notifications/${id}`);

export const findSameContent = (id: string) => get<SameContent>(`/admin/api/notifications/${id}/same-content`);

/** The support role gets only names. More is audited. The server leaves out the ids that it did not reach in time. */
export const readSummaries = async (ids: string[]) =>
  (await request<{ data: Record<string, ContentSummary> }>("POST", "/admin/api/activity/content", { body: { ids } }))
    .data;

/** The names of broadcasts, API keys and users. Other ids are not sent. */
export async function findNames(candidates: (string | null | undefined)[]): Promise<Names> {
  const ids = [...new Set(candidates)].filter((id) => /^(brc_|key_|user:)/.test(id ?? "")).slice(0, 100);
  if (!ids.length) return new Map();
  const { names } = await request<{ names: Record<string, string> }>("POST", "/admin/api/names", { body: { ids } });
  return new Map(Object.entries(names));
}

const pendingNames = new Map<string, Promise<string>>();

/** One name, or the id if it has none. Calls for the same id share a request while it is pending. */
export function findName(id: string): Promise<string> {
  const name =
    pendingNames.get(id) ??
    findNames([id])
      .then((names) => names.get(id) ?? id)
      .finally(() => pendingNames.delete(id));
  pendingNames.set(id, name);
  return name;
}
