// How to read a file. An empty value leaves the choice to the server.

export type ReadOptions = Record<"encoding" | "sheet" | "country" | "decimal" | "date_order", string>;

export const emptyOptions = (): ReadOptions => ({ encoding: "", sheet: "", country: "", decimal: "", date_order: "" });
