// A dry run over a broadcast's rows, page by page.
import { PREVIEW_COUNTS, previewBroadcast, type DryRun } from "../api/broadcasts";
import { toApiError } from "../api/errors";

const MAX_PROBLEMS = 20;

function add(total: DryRun | undefined, page: DryRun): DryRun {
  if (!total) return page;
  const sum = {
    ...total,
    ...page,
    next_cursor: page.next_cursor,
    problems: [...total.problems, ...page.problems].slice(0, MAX_PROBLEMS),
  };
  sum.missing_variables = [...new Set([total, page].flatMap((part) => part.missing_variables ?? []))];
  sum.gap_rows = [total, page].flatMap((part) => part.gap_rows ?? []).slice(0, MAX_PROBLEMS);
  for (const name of ["duration_ms", "sms_segments"] as const) sum[name] = (total[name] ?? 0) + (page[name] ?? 0);
  if (total.connection_limit && page.connection_limit) {
    const duration_ms = total.connection_limit.duration_ms + page.connection_limit.duration_ms;
    sum.connection_limit = { ...page.connection_limit, duration_ms };
  }
  for (const count of PREVIEW_COUNTS) sum[count] += total[count];
  return sum;
}

export class DryRunner {
  /** The sum of the pages so far. It has a `next_cursor` while rows are unchecked. */
  result = $state.raw<DryRun>();
  /** The server's first warning with each code. */
  warnings = $state<Record<string, string>>({});
  error = $state("");
  isRunning = $state(false);
  #isStopped = false;
  /** Each sendable row's hash, by the last 52 bits of its id. Numbers take less memory than text. */
  // eslint-disable-next-line svelte/prefer-svelte-reactivity -- It is never shown.
  readonly #seen = new Map<number, number>();
  readonly #id: string;
  readonly #owner: string;

  constructor(id: string, owner: string) {
    [this.#id, this.#owner] = [id, owner];
  }

  /** The server finds repeated rows only within a page, and its `repeats` include the conflicting ones. */
  #withoutRepeats({ sendable_ids = [], sendable_hashes = [], ...page }: DryRun): DryRun {
    page.repeats -= page.conflicting;
    for (const [index, id] of sendable_ids.entries()) {
      const key = parseInt(id.slice(-13), 16);
      const hash = parseInt(sendable_hashes[index] ?? "0", 16);
      const first = this.#seen.get(key);
      if (first === undefined) {
        this.#seen.set(key, hash);
      } else {
        page.sendable -= 1;
        page[first === hash ? "repeats" : "conflicting"] += 1;
      }
    }
    return page;
  }

  /** Continues to the last page, unless it is stopped. */
  async run(): Promise<void> {
    [this.isRunning, this.error, this.#isStopped] = [true, "", false];
    const onwarning = (message: string, code: string) => (this.warnings[code] ??= message);
    try {
      while (!this.#isStopped) {
        const page = await previewBroadcast(this.#id, this.result?.next_cursor, { owner: this.#owner, onwarning });
        this.result = add(this.result, this.#withoutRepeats(page));
        if (!this.result.next_cursor) break;
      }
    } catch (error) {
      this.error = toApiError(error).message;
    }
    this.isRunning = false;
  }

  stop = (): void => {
    this.#isStopped = true;
  };
}
