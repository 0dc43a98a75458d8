// Fits the items of `sendBatch` into requests that the server accepts.

const MAX_ITEMS = 1000;
/** The server's limit for a batch, less the JSON around its items. */
const MAX_ITEM_BYTES = 8 * 1024 * 1024 - '{"items":[]}'.length;

export interface BatchPart<T> {
  entries: T[];
  /** Its only item is too large for a batch. A single send has a higher limit. */
  isOversized?: boolean;
}

/** Splits entries into parts that each fit in one request, keeping their order. */
export function splitBatch<T extends { item: object }>(entries: readonly T[]): BatchPart<T>[] {
  const encoder = new TextEncoder();
  const parts: BatchPart<T>[] = [];
  let partBytes = 0;
  for (const entry of entries) {
    const bytes = encoder.encode(`${JSON.stringify(entry.item)},`).length;
    const last = parts.at(-1);
    if (last && last.entries.length < MAX_ITEMS && partBytes + bytes <= MAX_ITEM_BYTES) {
      last.entries.push(entry);
      partBytes += bytes;
    } else {
      parts.push({ entries: [entry], isOversized: bytes > MAX_ITEM_BYTES });
      partBytes = bytes;
    }
  }
  return parts;
}

/** Splits a part that was refused as too large, as by a proxy whose limit is lower than the server's. */
export function halve<T>({ entries }: BatchPart<T>): BatchPart<T>[] {
  const middle = Math.ceil(entries.length / 2);
  return [{ entries: entries.slice(0, middle) }, { entries: entries.slice(middle) }];
}
