/** After any of these it is safe to send the same under the same key again. None holds a key, an address or a body. */
export class BelfryError extends Error {
}
/** The server, or a proxy before it, said no; to the last attempt, where there were several. */
export class Refused extends BelfryError {
    status;
    problem;
    retryAfterMs;
    name = "Refused";
    /** To branch on; empty where the answer is not Belfry's own. */
    code;
    constructor(status, problem = {}, retryAfterMs) {
        const fields = (problem.errors ?? []).map((one) => `; ${one.pointer}: ${one.detail}`).join("");
        super(problem.code ? `${status} ${problem.code}: ${problem.detail}${fields}` : `status ${status} from a server or proxy other than Belfry`);
        this.status = status;
        this.problem = problem;
        this.retryAfterMs = retryAfterMs;
        this.code = problem.code ?? "";
    }
    /** `body`: parsed, or whatever a proxy wrote. */
    static of(response, body) {
        const own = typeof body === "object" && body !== null && "code" in body && typeof body.code === "string";
        return new Refused(response.status, own ? body : {}, retryAfter(response.headers.get("retry-after")));
    }
    /** Where the request belongs instead. */
    get elsewhere() {
        return this.status === 421 && this.code === "misdirected" ? this.problem.home : undefined;
    }
}
export class NoAnswer extends BelfryError {
    name = "NoAnswer";
    constructor(cause) {
        super("no response; the request may have been accepted, so retry it with the same idempotency key", { cause });
    }
}
/** It belongs to a region that the client did not go to. Nothing was accepted. */
export class NotFollowed extends BelfryError {
    home;
    name = "NotFollowed";
    constructor(home, why) {
        super(`the request belongs to ${home}, ${why}`);
        this.home = home;
    }
}
/** Some items of a batch failed. The others were accepted, and it is safe to send all of them again. */
export class BatchFailed extends BelfryError {
    results;
    name = "BatchFailed";
    /** `results`: one for each item, in their order. */
    constructor(results) {
        const errors = results.filter((result) => result instanceof BelfryError);
        super(`${errors.length} of ${results.length} notifications in a batch failed; the first: ${errors[0]?.message}`);
        this.results = results;
    }
}
/** Seconds, or a date as proxies may write it. */
function retryAfter(text) {
    if (text === null)
        return undefined;
    const ms = /^\d+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - Date.now();
    return Number.isNaN(ms) ? undefined : Math.max(0, ms);
}
