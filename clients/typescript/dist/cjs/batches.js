"use strict";
// Fits the items of `sendBatch` into requests that the server accepts.
Object.defineProperty(exports, "__esModule", { value: true });
exports.splitBatch = splitBatch;
exports.halve = halve;
const MAX_ITEMS = 1000;
/** The server's limit for a batch, less the JSON around its items. */
const MAX_ITEM_BYTES = 8 * 1024 * 1024 - '{"items":[]}'.length;
/** Splits entries into parts that each fit in one request, keeping their order. */
function splitBatch(entries) {
    const encoder = new TextEncoder();
    const parts = [];
    let partBytes = 0;
    for (const entry of entries) {
        const bytes = encoder.encode(`${JSON.stringify(entry.item)},`).length;
        const last = parts.at(-1);
        if (last && last.entries.length < MAX_ITEMS && partBytes + bytes <= MAX_ITEM_BYTES) {
            last.entries.push(entry);
            partBytes += bytes;
        }
        else {
            parts.push({ entries: [entry], isOversized: bytes > MAX_ITEM_BYTES });
            partBytes = bytes;
        }
    }
    return parts;
}
/** Splits a part that was refused as too large, as by a proxy whose limit is lower than the server's. */
function halve({ entries }) {
    const middle = Math.ceil(entries.length / 2);
    return [{ entries: entries.slice(0, middle) }, { entries: entries.slice(middle) }];
}
