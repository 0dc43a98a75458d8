// Requests to the server, as the signed-in user and for the selected tenant and environment.
import { router } from "../shell/router.svelte";
import { session } from "../shell/session.svelte";
import { showWarning } from "../ui/toast.svelte";
import { errorFromResponse } from "./errors";
import type { Page } from "./paging";
import { warningsOf } from "./warnings";

export { toApiError, unlessMissing, type ApiError, type FieldError } from "./errors";
export type { Page } from "./paging";

const TIMEOUT_MS = 20_000;
export const UPLOAD_TIMEOUT_MS = 3_600_000;

export interface RequestOptions {
  /** `tenant/environment`. Defaults to the selected one. */
  owner?: string;
  /** The reason for the audit log. */
  why?: string;
  /** The idempotency key. */
  key?: string;
  /** Sent as JSON, unless it is a `Blob`, which is sent as it is with its own type. */
  body?: unknown;
  /** An API key to send instead of the session. */
  bearer?: string;
  timeoutMs?: number;
  /** Shared by a `GET` and the `PUT` after it, which then fails if anyone has changed the resource in between. */
  revision?: Revision;
  /** Defaults to a toast. */
  onwarning?: (message: string, code: string) => unknown;
}

export interface Revision {
  /** `null` if the resource did not exist. */
  etag?: string | null;
}

/** Empty values are left out. */
export type Query = Record<string, string | number | boolean | null | undefined>;

/** Returns a successful response with its body unread. Throws as `request` does. */
export async function send(method: string, path: string, options: RequestOptions): Promise<Response> {
  const { body, why, key, bearer, revision, owner = router.owner, timeoutMs = TIMEOUT_MS } = options;
  const headers = Object.entries({
    "belfry-owner": owner,
    "belfry-csrf": session.csrfToken,
    "belfry-why": why && encodeURIComponent(why),
    "idempotency-key": key,
    "if-match": revision?.etag,
    "if-none-match": revision?.etag === null ? "*" : undefined,
    "content-type": body === undefined || body instanceof Blob ? undefined : "application/json",
    authorization: bearer && `Bearer ${bearer}`,
  }).filter((header): header is [string, string] => !!header[1]);
  const response = await fetch(path, {
    method,
    headers,
    body: body instanceof Blob ? body : JSON.stringify(body),
    signal: AbortSignal.timeout(timeoutMs),
  }).catch(() => {
    throw new Error("Belfry is not responding. Check your connection, and that the server is running.");
  });
  if (revision) revision.etag = response.status === 404 ? null : (response.headers.get("etag") ?? undefined);
  if (response.status === 401) session.user = null;
  if (!response.ok) throw errorFromResponse(response.status, await response.json().catch(() => null));
  for (const { code, message } of warningsOf(response.headers)) (options.onwarning ?? showWarning)(message, code);
  return response;
}

/** Throws an `ApiError` whose message can be shown to the user. */
export async function request<T = unknown>(method: string, path: string, options: RequestOptions = {}): Promise<T> {
  return (await send(method, path, options)).json().catch(() => null);
}

export const toQueryString = (query: Query): string =>
  new URLSearchParams(Object.entries(query).flatMap(([name, value]) => (value ? [[name, `${value}`]] : []))).toString();

export const get = <T>(path: string, query: Query = {}, options?: RequestOptions): Promise<T> =>
  request("GET", [path, toQueryString(query)].filter(Boolean).join("?"), options);

/** The server detects the format, which browsers only guess from the file's name. */
export const fileUpload = (file: File): RequestOptions => ({
  body: file.slice(0, file.size, "application/octet-stream"),
  timeoutMs: UPLOAD_TIMEOUT_MS,
});

/** The `run` function of an action that is one request. It fixes the path, whatever reloads while the dialog is open. */
export const post = (path: string) => (options: RequestOptions) => request("POST", path, options);

/** The `load` function of a `PagedTable` for a list route. */
export const pagesOf =
  <T>(path: string, query: Query = {}) =>
  (cursor?: string) =>
    get<Page<T>>(path, { ...query, cursor });

/** Reads a list's pages until it ends or at least `limit` items are read. */
export async function listUpTo<T>(path: string, limit: number): Promise<T[]> {
  const items: T[] = [];
  let cursor: string | null | undefined;
  do {
    const page: Page<T> = await get(path, { cursor });
    items.push(...page.data);
    cursor = page.next_cursor;
  } while (cursor && items.length < limit);
  return items;
}

export const newIdempotencyKey = (): string => crypto.getRandomValues(new BigUint64Array(2)).join("-");
