// A loopback stand-in for Belfry's recipient routes and for an application's token route.

import { EventEmitter, once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";

import type { Message, MessageState, Topic } from "belfry-react/core";

function effective(category: string, title: string, required: boolean, channels: Record<string, boolean>) {
  return { category, title, required, channels, channels_in_use: Object.keys(channels) };
}

export class MockBelfry {
  url = "";
  /** The signed-in user, for whom tokens are issued. Only `ann` has messages. */
  recipient = "ann";
  messages: Message[] = [];
  topics: Topic[] = ["doc-7", "doc-8"].map((topic) => ({ topic, subscribed: true, muted: false }));
  classes = [
    effective("code", "Sign-in codes", true, { email: true }),
    effective("comments", "Comments", false, { email: true, apns: false, fcm: true, inbox: true }),
    effective("unused", "Unused", false, {}),
  ];
  /** Each request's method and path. */
  readonly requests: string[] = [];
  /** Runs before a response is sent. It can delay the response, or return a status to fail with instead. */
  intercept: (request: string) => number | undefined | Promise<number | undefined> = () => undefined;
  readonly streams = new Set<ServerResponse>();
  readonly #tokens = new Map<string, string>();
  readonly #events = new EventEmitter();
  #version = 1;

  static async start(test: TestContext): Promise<MockBelfry> {
    const mock = new MockBelfry();
    const server = createServer(
      (request, response) => void mock.#handle(request, response).catch(() => response.destroy()),
    );
    // An idle connection that the server closes could race with the next request.
    server.keepAliveTimeout = 0;
    await once(server.listen(0, "127.0.0.1"), "listening");
    mock.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    test.after(() => server.close().closeAllConnections());
    return mock;
  }

  get options() {
    return { url: this.url, tokenUrl: `${this.url}/token`, backoff: { baseMs: 1, maxMs: 20 }, onError: () => {} };
  }

  count(request: string): number {
    return this.requests.filter((other) => other === request).length;
  }

  /** Resolves once `condition` holds, checking after each request and each closed stream. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await once(this.#events, "activity");
  }

  deliver(title: string, content: Message["content"] = {}): void {
    const created_at = new Date().toISOString();
    const message = { id: title, notification: "ntf_1", class: "comments", created_at, content: { title, ...content } };
    this.messages.unshift({ ...message, state: "unread" });
    this.notify();
  }

  notify(): void {
    this.#version += 1;
    this.streams.forEach((stream) => this.#sendVersion(stream));
  }

  expireTokens(): void {
    this.#tokens.clear();
  }

  endStreams(): void {
    this.streams.forEach((stream) => stream.end());
    this.streams.clear();
  }

  #unread(recipient = this.recipient): number {
    return recipient === "ann" ? this.messages.filter(({ state }) => state === "unread").length : 0;
  }

  #sendVersion(stream: ServerResponse): void {
    stream.write(`:\n\nevent: unread\nid: ${this.#version}\nda`);
    stream.write(`ta: {"unread":${this.#unread()}}\n\n`);
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams } = new URL(request.url ?? "", this.url);
    const name = `${request.method} ${pathname}`;
    const body = await text(request);
    const recipient = pathname.split("/")[3];
    const isAuthorized = name === "GET /token" || this.#tokens.get(request.headers.authorization ?? "") === recipient;
    // A read is answered from the state before any delay, as if the response were slow to arrive.
    const respond = () => JSON.stringify(this.#route(name, recipient ?? "", searchParams, body));
    const early = isAuthorized && request.method === "GET" ? respond() : undefined;
    const interception = isAuthorized ? this.intercept(name) : 401;
    this.requests.push(name);
    this.#events.emit("activity");
    const failure = await interception;
    if (failure) return void response.writeHead(failure).end(JSON.stringify({ code: "refused", detail: "Refused." }));
    if (!pathname.endsWith("/stream")) return void response.end(early ?? respond());
    this.streams.add(response.writeHead(200, { "content-type": "text/event-stream" }));
    response.on("close", () => this.streams.delete(response) && this.#events.emit("activity"));
    this.#sendVersion(response);
  }

  #route(name: string, recipient: string, query: URLSearchParams, body: string): unknown {
    const route = name.replace(`/${recipient || "{id}"}`, "");
    const topic = this.topics.find((item) => route.split("/")[4] === item.topic);
    if (route === "GET /token") {
      const token = `rcp_${this.requests.length}`;
      this.#tokens.set(`Bearer ${token}`, this.recipient);
      return { recipient: this.recipient, token };
    }
    if (route === "GET /v1/inbox") {
      const [filter, limit] = [query.get("state"), Number(query.get("limit"))];
      const own = recipient === "ann" ? this.messages : [];
      const matching = own.filter(({ state }) => (filter ? state === filter : state !== "archived"));
      const start = Number(query.get("cursor"));
      const end = start + Math.min(200, limit);
      const next_cursor = end < matching.length ? String(end) : undefined;
      const page = { data: matching.slice(start, end), has_more: end < matching.length, next_cursor };
      return { ...page, unread: this.#unread(recipient), last_event_id: String(this.#version) };
    }
    if (route === "PUT /v1/inbox/state") {
      const { ids, state } = JSON.parse(body) as { ids: string[]; state: MessageState };
      for (const message of this.messages) if (ids.includes(message.id)) message.state = state;
      this.notify();
      return { unread: this.#unread(recipient) };
    }
    if (route === "POST /v1/inbox/mark-all") {
      for (const message of this.messages) message.state = "read";
      this.notify();
      return { unread: 0 };
    }
    if (route === "PATCH /v1/preferences") {
      const { categories } = JSON.parse(body) as { categories: Record<string, Record<string, boolean>> };
      for (const { category, channels } of this.classes) {
        const { push, ...others } = categories[category] ?? {};
        Object.assign(channels, others, push === undefined ? {} : { apns: push, fcm: push });
      }
    }
    if (route.endsWith("/v1/preferences")) return { effective: this.classes };
    if (route === "GET /v1/recipients/topics") {
      const start = Number(query.get("cursor"));
      // Pages are short, as they can be on Redis.
      const end = start + Math.min(30, Number(query.get("limit")));
      return { data: this.topics.slice(start, end), next_cursor: end < this.topics.length ? String(end) : undefined };
    }
    if (topic && route.endsWith("/mute")) topic.muted = route.startsWith("PUT");
    else if (topic) topic.subscribed = false;
    return {};
  }
}
