import { BelfryError, readError } from "./errors.js";

const REQUEST_TIMEOUT_MS = 30_000;
/** How long before its expiry a token is replaced. */
const REFRESH_MARGIN_MS = 30_000;

/** The response of `POST /v1/recipients/{id}/token`. */
export interface RecipientToken {
  recipient: string;
  token: string;
  expires_at?: string;
  brand?: string;
}

export type TokenSource =
  | {
      /** A route of your backend that answers `GET` with a token for the signed-in user and `?workspace=`. */
      tokenUrl: string;
      getToken?: undefined;
    }
  | {
      /** Returns a new token for the signed-in user. */
      getToken: (workspace?: string) => Promise<RecipientToken>;
      tokenUrl?: undefined;
    };

export type SessionOptions = TokenSource & {
  /** Belfry's URL, such as `https://notify.example.com`. */
  url: string;
  /** A language tag for class titles and times. Defaults to the browser's language. */
  locale?: string;
  /** The id of a workspace. Your backend must issue the token with this `brand`. */
  workspace?: string;
};

interface RequestOptions {
  method?: string;
  body?: unknown;
  headers?: Record<string, string>;
  /** Replaces the default timeout. */
  signal?: AbortSignal;
}

function hasSameScope(left: RecipientToken, right: RecipientToken): boolean {
  return left.recipient === right.recipient && left.brand === right.brand;
}

function withWorkspace(tokenUrl: string, workspace: string | undefined): string {
  if (!workspace) return tokenUrl;
  return `${tokenUrl}${tokenUrl.includes("?") ? "&" : "?"}${new URLSearchParams({ workspace })}`;
}

/** Makes requests as one recipient, and keeps their token current. */
export class Session {
  readonly #options: SessionOptions;
  readonly #recipientListeners: (() => void)[] = [];
  #current?: RecipientToken;
  #refreshAt = 0;
  #refreshing?: Promise<RecipientToken>;

  constructor(options: SessionOptions) {
    if (typeof options.url !== "string") throw new TypeError("Belfry: `url` is required.");
    if (!options.getToken === !options.tokenUrl) throw new TypeError("Belfry: set either `tokenUrl` or `getToken`.");
    this.#options = options;
  }

  /** Calls `listener` when a new token is for another recipient or workspace, as after a sign-in in another tab. */
  onRecipientChange(listener: () => void): void {
    this.#recipientListeners.push(listener);
  }

  /** Sends a request, in whose path `{id}` stands for the recipient. Repeats it once with a new token after a 401. */
  async request(path: string, options: RequestOptions = {}): Promise<Response> {
    const token = await this.#validToken();
    let response = await this.#send(token, path, options);
    if (response.status === 401) {
      await response.body?.cancel();
      if (this.#current === token) this.#refreshAt = 0;
      response = await this.#send(await this.#validToken(token), path, options);
    }
    if (!response.ok) throw await readError(response);
    return response;
  }

  async json<T>(path: string, options?: RequestOptions): Promise<T> {
    return (await this.request(path, options)).json() as Promise<T>;
  }

  #send({ recipient, token }: RecipientToken, path: string, options: RequestOptions): Promise<Response> {
    const { url, locale } = this.#options;
    const { method = "GET", body, signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS) } = options;
    const headers: Record<string, string> = { ...options.headers, authorization: `Bearer ${token}` };
    if (locale) headers["accept-language"] = locale;
    if (body !== undefined) headers["content-type"] = "application/json";
    const target = `${url.replace(/\/$/, "")}/v1/${path.replace("{id}", encodeURIComponent(recipient))}`;
    // A change must outlive the page, because the click that caused it may be on a link.
    return fetch(target, { method, headers, signal, body: JSON.stringify(body), keepalive: method !== "GET" });
  }

  /** Returns a token for the same recipient as `previous`, so that no change is applied to another person's data. */
  async #validToken(previous = this.#current): Promise<RecipientToken> {
    const token =
      this.#current && Date.now() < this.#refreshAt
        ? this.#current
        : await (this.#refreshing ??= this.#refresh().finally(() => (this.#refreshing = undefined)));
    if (previous && !hasSameScope(previous, token)) {
      throw new BelfryError("recipient_changed", "The new token belongs to another recipient or workspace.");
    }
    return token;
  }

  async #refresh(): Promise<RecipientToken> {
    const token = { ...(await this.#fetchToken()) };
    if (typeof token.token !== "string" || typeof token.recipient !== "string") {
      throw new BelfryError("token", "Expected `{ recipient, token }`, as POST /v1/recipients/{id}/token returns.");
    }
    const { workspace } = this.#options;
    if (workspace && token.brand !== workspace) {
      throw new BelfryError("token", `Expected a token whose \`brand\` is the workspace "${workspace}".`);
    }
    const previous = this.#current;
    const refreshAt = Date.parse(token.expires_at ?? "") - REFRESH_MARGIN_MS;
    // A token that already looks expired means that this device's clock is wrong; a 401 then triggers the refresh.
    this.#refreshAt = refreshAt > Date.now() ? refreshAt : Infinity;
    this.#current = token;
    if (previous && !hasSameScope(previous, token)) this.#recipientListeners.forEach((listener) => listener());
    return token;
  }

  async #fetchToken(): Promise<RecipientToken> {
    const options = this.#options;
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
    try {
      if (options.getToken) {
        const timeout = new Promise<never>((_, reject) => (signal.onabort = () => reject(signal.reason)));
        return await Promise.race([options.getToken(options.workspace), timeout]);
      }
      const response = await fetch(withWorkspace(options.tokenUrl, options.workspace), { cache: "no-store", signal });
      if (!response.ok) throw new Error(`\`tokenUrl\` responded with status ${response.status}.`);
      return (await response.json()) as RecipientToken;
    } catch (cause) {
      throw new BelfryError("token", `Could not get a recipient token: ${String(cause)}`, { cause });
    }
  }
}
