// A dry run over a broadcast's rows, page by page.
import { PREVIEW_COUNTS, previewBroadcast, type DryRun } from "../api/broadcasts";
import { toApiError } from "../api/errors";

const MAX_PROBLEMS = 20;

function add(total: DryRun | undefined, page: DryRun): DryRun {
  if (!total) return page;
  const sum = { ...page, problems: [...total.problems, ...page.problems].slice(0, MAX_PROBLEMS) };
  sum.missing_variables = [...new Set([total, page].flatMap((part) => part.missing_variables ?? []))];
  sum.missing_unsubscribe ||= total.missing_unsubscribe;
  for (const count of PREVIEW_COUNTS) sum[count] += total[count];
  return sum;
}

export class DryRunner {
  /** The sum of the pages so far. It has a `next_cursor` while rows are unchecked. */
  result = $state.raw<DryRun>();
  error = $state("");
  isRunning = $state(false);
  #isStopped = false;
  readonly #id: string;
  readonly #owner: string;

  constructor(id: string, owner: string) {
    [this.#id, this.#owner] = [id, owner];
  }

  /** Continues for at most `maxPages`. */
  async run(maxPages = Infinity): Promise<void> {
    [this.isRunning, this.error, this.#isStopped] = [true, "", false];
    try {
      for (let pages = 0; pages < maxPages && !this.#isStopped; pages++) {
        this.result = add(
          this.result,
          await previewBroadcast(this.#id, this.result?.next_cursor, { owner: this.#owner }),
        );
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
