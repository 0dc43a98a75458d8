// What every SDK method shares: checking arguments, reading a response and following cursors.

import { Refused } from "./errors.js";

export interface CallOptions {
  signal?: AbortSignal;
}

export interface ActionOptions extends CallOptions {
  /** An idempotency key, with which a task that runs again does not undo later changes. By default, a random one. */
  key?: string;
}

/** Returns an idempotency key for one call and its retries. The prefix lets the server forget it after an hour. */
export function retryKey(): string {
  // React Native has no global `crypto`. The key must be unique, but is no secret.
  const words =
    typeof crypto === "undefined"
      ? Array.from({ length: 4 }, () => Math.floor(Math.random() * 2 ** 32))
      : crypto.getRandomValues(new Uint32Array(4));
  return `belfry-retry-${words.join("-")}`;
}

/** Returns the request options that carry `key` and `signal`. */
export function withKey({ key, signal }: ActionOptions): { headers: Record<string, string>; signal?: AbortSignal } {
  return { headers: key === undefined ? {} : { "Idempotency-Key": checked(key) }, signal };
}

/** Yields the items of a list, following `next_cursor` to the end. A page may be empty although later ones are not. */
export async function* paginate<T>(
  fetchPage: (cursor: string | undefined) => Promise<{ data: T[]; next_cursor?: string | null }>,
): AsyncGenerator<T> {
  let cursor: string | undefined;
  do {
    const page = await fetchPage(cursor);
    yield* page.data;
    cursor = page.next_cursor ?? undefined;
  } while (cursor);
}

/** Returns the body of a response from `api`, or throws `Refused` if the request failed. */
export function unwrap<T>(answer: { data?: T; error?: unknown; response: Response }): T {
  if (!answer.response.ok) throw Refused.of(answer.response, answer.error);
  return answer.data as T;
}

/** Validates an idempotency key. The server strips quotes around a key in a header, but not in a batch. */
export function checked(key: string): string {
  if (typeof key === "string" && /^[!#-~][!-~]{0,254}$/.test(key)) return key;
  throw new TypeError("an idempotency key must be 1 to 255 visible ASCII characters and must not start with a double quote");
}

/** Validates path parameters. URL normalization would turn some values into a request for another resource. */
export function inPath<T extends Record<string, string>>(path: T): { path: T } {
  for (const [name, value] of Object.entries(path)) {
    if (typeof value !== "string" || ["", ".", ".."].includes(value)) {
      throw new TypeError(`${name} must be a non-empty string other than "." and ".."`);
    }
  }
  return { path };
}
