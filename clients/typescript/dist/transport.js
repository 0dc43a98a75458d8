// One call: sent, sent again, sent on to its region. Every generated call goes through here.
import { retryKey } from "./calls.js";
import { NoAnswer, NotFollowed, Refused } from "./errors.js";
import { logWarnings } from "./warnings.js";
const MOST_HOPS = 3;
const RETRY = { attempts: 6, baseMs: 500, capMs: 10_000, longestWaitMs: 60_000 };
/** POSTs that are retried even if the caller gives no key. */
const REPEATABLE = /^\/v1\/(notifications\/(batch|search|[^/]+\/cancel)|workflows\/[^/]+\/(cancel|play)|promotions(\/preview)?|topics\/[^/]+\/subscribers|recipients(\/[^/]+\/token)?|preferences\/[^/]+\/(link|resubscribe)|test\/reset|withdrawals|inbox\/[^/]+\/(delete|snooze|complete))(\?|$)/;
export class Transport {
    first;
    /** The region that gave each answer. */
    answeredBy = new WeakMap();
    #keys = new Map();
    #listed;
    #retry;
    #timeoutMs;
    #fetch;
    constructor(options) {
        const homes = Object.entries(options.homes ?? {});
        for (const [url, key] of [[options.url, options.apiKey], ...homes]) {
            const home = base(url);
            if (!home)
                throw new TypeError("the server URL must be http(s)://host[:port][/path], without a user, a query or a fragment");
            if (!/^[!-~]+$/.test(key?.trim() ?? ""))
                throw new TypeError("the API key must be non-empty and contain only visible ASCII characters");
            this.#keys.set(home, key.trim());
        }
        this.first = base(options.url);
        this.#listed = homes.length > 0;
        this.#retry = { ...RETRY, ...options.retry };
        this.#timeoutMs = options.timeoutMs ?? 30_000;
        this.#fetch = options.fetch ?? ((request) => fetch(request));
    }
    /**
     * Where a call goes that has been sent on `hops` times before. The server that named `home` was shown the key a moment
     * ago; what is left to guard against is a slip in its configuration that would send the key in the clear.
     */
    follow(home, hops = 0) {
        const found = base(home);
        if (!found)
            throw new NotFollowed("another region", "whose URL is invalid");
        if (!this.#keys.has(found)) {
            if (this.#listed)
                throw new NotFollowed(found, "which is not one of the client's configured regions");
            if (!found.startsWith("https:") && !(isLoopback(found) && isLoopback(this.first))) {
                throw new NotFollowed(found, "which is not https; add it to `homes` to send the API key there");
            }
        }
        if (hops >= MOST_HOPS)
            throw new NotFollowed(found, "but there were too many redirects between regions");
        return found;
    }
    /** Milliseconds to wait after `failures` attempts, the last with `error`; undefined to give up. */
    wait(failures, error, repeatable) {
        const { attempts, baseMs, capMs, longestWaitMs } = this.#retry;
        const asked = (error instanceof Refused && error.retryAfterMs) || 0;
        if (failures >= attempts || asked > longestWaitMs || !passes(error, repeatable))
            return undefined;
        return asked + (1 - Math.random() / 2) * Math.min(capMs, baseMs * 2 ** (failures - 1));
    }
    /** `request` is addressed to `home`. Answers with the last answer, whatever its status. */
    async call(home, request) {
        if (!request.url.startsWith(`${home}/`))
            throw new TypeError("a request must not set its own baseUrl; use at()");
        const path = request.url.slice(home.length);
        const body = request.body ? await request.arrayBuffer() : undefined;
        const repeatable = request.method !== "POST" || request.headers.has("idempotency-key") || REPEATABLE.test(path);
        if (repeatable && !["GET", "HEAD"].includes(request.method) && !request.headers.has("idempotency-key")) {
            request.headers.set("idempotency-key", retryKey());
        }
        for (let hops = 0, failures = 0;;) {
            const got = await this.#attempt(home, path, request, body);
            // Not `instanceof Response`: frameworks such as Hono replace that global, and fetch still returns the original.
            if (!(got instanceof NoAnswer) && got.ok)
                return got;
            const error = got instanceof NoAnswer ? got : Refused.of(got, await got.clone().json().catch(() => undefined));
            if (error instanceof Refused && typeof error.elsewhere === "string") {
                home = this.follow(error.elsewhere, hops++);
                continue;
            }
            const wait = this.wait(++failures, error, repeatable);
            if (wait === undefined) {
                if (got instanceof NoAnswer)
                    throw got;
                return got;
            }
            await pause(wait, request.signal);
        }
    }
    async #attempt(home, path, asked, body) {
        const headers = new Headers(asked.headers);
        headers.set("authorization", `Bearer ${this.#keys.get(home) ?? this.#keys.get(this.first)}`);
        // The outbox holds its answer back for `wait` seconds.
        const held = Number(new URL(asked.url).searchParams.get("wait")) * 1000 || 0;
        const late = new AbortController();
        const timer = setTimeout(() => late.abort(new Error("timed out")), this.#timeoutMs + held);
        const signal = AbortSignal.any([asked.signal, late.signal]);
        try {
            let response = await this.#fetch(new Request(home + path, { method: asked.method, headers, body, signal, redirect: "manual" }));
            logWarnings(response.headers);
            if (response.body && !response.headers.get("content-type")?.startsWith("text/event-stream")) {
                // Read here, so that an answer that is cut half way is tried again like one that never came.
                const { status, statusText } = response;
                response = new Response(await response.arrayBuffer(), { status, statusText, headers: response.headers });
            }
            this.answeredBy.set(response, home);
            return response;
        }
        catch (cause) {
            asked.signal.throwIfAborted();
            return new NoAnswer(cause);
        }
        finally {
            clearTimeout(timer);
        }
    }
}
function passes(error, repeatable) {
    if (error instanceof NoAnswer)
        return repeatable;
    // Nothing was done. Limits on login codes are a person's to wait for: a code that comes minutes late helps nobody.
    if (error.status === 429)
        return error.code === "rate_limited" || error.code === "";
    return repeatable && [408, 500, 502, 503, 504].includes(error.status);
}
export function pause(ms, signal) {
    return new Promise((resolve, reject) => {
        signal?.throwIfAborted();
        const abort = () => {
            clearTimeout(timer);
            reject(signal?.reason);
        };
        const timer = setTimeout(() => {
            signal?.removeEventListener("abort", abort);
            resolve();
        }, Math.ceil(ms));
        signal?.addEventListener("abort", abort, { once: true });
    });
}
function base(text) {
    if (!URL.canParse(text))
        return undefined;
    const url = new URL(text);
    const bare = !url.username && !url.password && !url.search && !url.hash;
    return bare && ["http:", "https:"].includes(url.protocol) ? url.origin + url.pathname.replace(/\/+$/, "") : undefined;
}
function isLoopback(home) {
    return /^(localhost|127(\.\d+){3}|\[::1\])$/.test(new URL(home).hostname);
}
