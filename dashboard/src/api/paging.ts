// Lists with cursors.

export interface Page<T> {
  data: T[];
  next_cursor?: string | null;
  /** Only some of the records were read. */
  is_sample?: boolean;
  /** Rows were skipped, because too many are due at the same time. */
  crowded?: unknown;
}

/** Follows the cursor past empty pages, at most `maxPages` of them. Stops at a page that warns of skipped rows. */
export async function firstWithRows<P extends Page<unknown>>(
  load: (cursor?: string) => Promise<P>,
  cursor?: string,
  maxPages = 100,
): Promise<P> {
  let page = await load(cursor);
  for (let pages = 1; !page.data.length && !page.crowded && page.next_cursor && pages < maxPages; pages++) {
    page = await load(page.next_cursor);
  }
  return page;
}
