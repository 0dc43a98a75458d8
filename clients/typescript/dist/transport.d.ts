import { NoAnswer, Refused } from "./errors.js";
/** Waits double from `baseMs` to `capMs`, less up to half as jitter, and are added to any `Retry-After`. */
export interface Retry {
    /** The first counts. Going to another region does not. */
    attempts: number;
    baseMs: number;
    capMs: number;
    /** A longer `Retry-After` is not cut short: the call ends, and its error says how long to wait. */
    longestWaitMs: number;
}
export interface Options {
    url: string;
    apiKey: string;
    /**
     * The API key for each other region, by its address. Once one is named, the client goes to no region that is not.
     * Without any it goes wherever the server says that is https, with `apiKey`.
     */
    homes?: Record<string, string>;
    retry?: Partial<Retry>;
    /** Of one attempt; 30 seconds unless set. */
    timeoutMs?: number;
    fetch?: (request: Request) => Promise<Response>;
}
export declare class Transport {
    #private;
    readonly first: string;
    /** The region that gave each answer. */
    readonly answeredBy: WeakMap<Response, string>;
    constructor(options: Options);
    /**
     * Where a call goes that has been sent on `hops` times before. The server that named `home` was shown the key a moment
     * ago; what is left to guard against is a slip in its configuration that would send the key in the clear.
     */
    follow(home: string, hops?: number): string;
    /** Milliseconds to wait after `failures` attempts, the last with `error`; undefined to give up. */
    wait(failures: number, error: Refused | NoAnswer, repeatable: boolean): number | undefined;
    /** `request` is addressed to `home`. Answers with the last answer, whatever its status. */
    call(home: string, request: Request): Promise<Response>;
}
export declare function pause(ms: number, signal?: AbortSignal): Promise<void>;
