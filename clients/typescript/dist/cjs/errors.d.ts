import type { components } from "../../generated/schema.js";
import type { Accepted } from "./index.js";
export type Problem = components["schemas"]["Problem"];
/** After any of these it is safe to send the same under the same key again. None holds a key, an address or a body. */
export declare class BelfryError extends Error {
}
/** The server, or a proxy before it, said no; to the last attempt, where there were several. */
export declare class Refused extends BelfryError {
    readonly status: number;
    readonly problem: Partial<Problem>;
    readonly retryAfterMs?: number | undefined;
    name: string;
    /** To branch on; empty where the answer is not Belfry's own. */
    readonly code: string;
    constructor(status: number, problem?: Partial<Problem>, retryAfterMs?: number | undefined);
    /** `body`: parsed, or whatever a proxy wrote. */
    static of(response: Response, body: unknown): Refused;
    /** Where the request belongs instead. */
    get elsewhere(): string | undefined;
}
export declare class NoAnswer extends BelfryError {
    name: string;
    constructor(cause: unknown);
}
/** It belongs to a region that the client did not go to. Nothing was accepted. */
export declare class NotFollowed extends BelfryError {
    readonly home: string;
    name: string;
    constructor(home: string, why: string);
}
/** Some items of a batch failed. The others were accepted, and it is safe to send all of them again. */
export declare class BatchFailed extends BelfryError {
    readonly results: (Accepted | BelfryError)[];
    name: string;
    /** `results`: one for each item, in their order. */
    constructor(results: (Accepted | BelfryError)[]);
}
