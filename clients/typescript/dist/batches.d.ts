export interface BatchPart<T> {
    entries: T[];
    /** Its only item is too large for a batch. A single send has a higher limit. */
    isOversized?: boolean;
}
/** Splits entries into parts that each fit in one request, keeping their order. */
export declare function splitBatch<T extends {
    item: object;
}>(entries: readonly T[]): BatchPart<T>[];
/** Splits a part that was refused as too large, as by a proxy whose limit is lower than the server's. */
export declare function halve<T>({ entries }: BatchPart<T>): BatchPart<T>[];
