import type { components } from "../generated/schema.js";
import type { Accepted } from "./index.js";

export type Problem = components["schemas"]["Problem"];

/** After any of these it is safe to send the same under the same key again. None holds a key, an address or a body. */
export class BelfryError extends Error {}

/** The server, or a proxy before it, said no; to the last attempt, where there were several. */
export class Refused extends BelfryError {
  override name = "Refused";
  /** To branch on; empty where the answer is not Belfry's own. */
  readonly code: string;

  constructor(
    readonly status: number,
    readonly problem: Partial<Problem> = {},
    readonly retryAfterMs?: number,
  ) {
    const fields = (problem.errors ?? []).map((one) => `; ${one.pointer}: ${one.detail}`).join("");
    super(problem.code ? `${status} ${problem.code}: ${problem.detail}${fields}` : `status ${status} from a server or proxy other than Belfry`);
    this.code = problem.code ?? "";
  }

  /** `body`: parsed, or whatever a proxy wrote. */
  static of(response: Response, body: unknown): Refused {
    const own = typeof body === "object" && body !== null && "code" in body && typeof body.code === "string";
    return new Refused(response.status, own ? (body as Problem) : {}, retryAfter(response.headers.get("retry-after")));
  }

  /** Where the request belongs instead. */
  get elsewhere(): string | undefined {
    return this.status === 421 && this.code === "misdirected" ? this.problem.home : undefined;
  }
}

export class NoAnswer extends BelfryError {
  override name = "NoAnswer";

  constructor(cause: unknown) {
    super("no response; the request may have been accepted, so retry it with the same idempotency key", { cause });
  }
}

/** It belongs to a region that the client did not go to. Nothing was accepted. */
export class NotFollowed extends BelfryError {
  override name = "NotFollowed";

  constructor(
    readonly home: string,
    why: string,
  ) {
    super(`the request belongs to ${home}, ${why}`);
  }
}

/** Some items of a batch failed. The others were accepted, and it is safe to send all of them again. */
export class BatchFailed extends BelfryError {
  override name = "BatchFailed";

  /** `results`: one for each item, in their order. */
  constructor(readonly results: (Accepted | BelfryError)[]) {
    const errors = results.filter((result) => result instanceof BelfryError);
    super(`${errors.length} of ${results.length} notifications in a batch failed; the first: ${errors[0]?.message}`);
  }
}

/** Seconds, or a date as proxies may write it. */
function retryAfter(text: string | null): number | undefined {
  if (text === null) return undefined;
  const ms = /^\d+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - Date.now();
  return Number.isNaN(ms) ? undefined : Math.max(0, ms);
}
