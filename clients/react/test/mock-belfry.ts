// A loopback stand-in for Belfry's recipient routes and for an application's token route.

import { EventEmitter, once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";

import type { Message, QuietHours, Suppression, Topic } from "belfry-react/core";

import * as inbox from "./mock-inbox.js";
import { MockSlack } from "./mock-slack.js";

interface Scope {
  recipient: string;
  brand?: string;
}

function effective(category: string, title: string, required: boolean, channels: Record<string, boolean>) {
  return { category, class: category, title, required, channels, channels_in_use: Object.keys(channels) };
}

type Effective = ReturnType<typeof effective> & { class_enabled?: boolean };

export class MockBelfry {
  url = "";
  /** The signed-in user, for whom tokens are issued. Only `ann` has messages. */
  recipient = "ann";
  messages: Message[] = [];
  topics: Topic[] = ["doc-7", "doc-8"].map((topic) => ({ topic, subscribed: true, muted: false }));
  classes: Effective[] = [
    effective("code", "Sign-in codes", true, { email: true }),
    effective("comments", "Comments", false, { email: true, apns: false, fcm: true, inbox: true }),
    effective("unused", "Unused", false, {}),
  ];
  /** The body of each change to the preferences. */
  readonly patches: unknown[] = [];
  /** These three belong to `comments`. */
  suppressions: Suppression[] = [];
  frequencies: string[] = [];
  frequency = "instant";
  quietHours?: QuietHours | null;
  generalQuietHours?: QuietHours;
  readonly slack = new MockSlack();
  /** Each request's method and path. */
  readonly requests: string[] = [];
  /** Runs before a response is sent. It can delay the response, or return a status to fail with instead. */
  intercept: (request: string) => number | undefined | Promise<number | undefined> = () => undefined;
  /** The invalid fields that a failure names. */
  errors?: { pointer: string }[];
  readonly streams = new Map<ServerResponse, Scope>();
  readonly #tokens = new Map<string, Scope>();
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

  deliver(title: string, content: Message["content"] = {}, fields: Partial<Message> = {}): void {
    const created_at = new Date(Date.UTC(2026, 0, 1) + this.#version).toISOString();
    const category = fields.class ?? "comments";
    const message = { id: title, notification: "ntf_1", class: "comments", created_at, content: { title, ...content } };
    this.messages.unshift({ ...message, category, state: "unread", ...fields });
    this.notify();
  }

  notify(): void {
    this.#version += 1;
    this.streams.forEach((scope, stream) => this.#sendVersion(stream, scope));
  }

  expireTokens(): void {
    this.#tokens.clear();
  }

  endStreams(): void {
    for (const stream of this.streams.keys()) stream.end();
    this.streams.clear();
  }

  #messagesOf({ recipient, brand }: Scope): Message[] {
    return this.messages.filter((message) => recipient === "ann" && (!brand || message.brand === brand));
  }

  #preferences() {
    const { suppressions, frequency, frequencies, quietHours } = this;
    const blocked = Object.fromEntries(suppressions.map(({ channel }) => [channel, false]));
    const effective = this.classes.map((item) =>
      item.category === "comments"
        ? { ...item, in_use: true, receives: { ...item.channels, ...blocked }, suppressions, frequency, frequencies }
        : { ...item, in_use: true, receives: item.channels, suppressions: [], frequency: "instant", frequencies: [] },
    );
    const hours = quietHours ?? this.generalQuietHours;
    return { effective, quiet_hours: quietHours, effective_quiet_hours: hours && { time_zone: "UTC", ...hours } };
  }

  #sendVersion(stream: ServerResponse, scope: Scope): void {
    stream.write(`:\n\nevent: unread\nid: ${this.#version}\nda`);
    stream.write(`ta: {"unread":${inbox.countIn(this.#messagesOf(scope), "unread")}}\n\n`);
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams } = new URL(request.url ?? "", this.url);
    const name = `${request.method} ${pathname}`;
    const body = await text(request);
    const scope = this.#tokens.get(request.headers.authorization ?? "") ?? { recipient: "" };
    const isAuthorized = name === "GET /token" || encodeURIComponent(scope.recipient) === pathname.split("/")[3];
    // A read is answered from the state before any delay, as if the response were slow to arrive.
    const respond = () => JSON.stringify(this.#route(name, scope, searchParams, body));
    const early = isAuthorized && request.method === "GET" ? respond() : undefined;
    const interception = isAuthorized ? this.intercept(name) : 401;
    this.requests.push(name);
    this.#events.emit("activity");
    const failure = (await interception) ?? (early === "null" && 404);
    const problem = { code: "refused", detail: "Refused.", errors: this.errors };
    if (failure) return void response.writeHead(failure).end(JSON.stringify(problem));
    if (!pathname.endsWith("/stream")) return void response.end(early ?? respond());
    this.streams.set(response.writeHead(200, { "content-type": "text/event-stream" }), scope);
    response.on("close", () => this.streams.delete(response) && this.#events.emit("activity"));
    this.#sendVersion(response, scope);
  }

  #route(name: string, scope: Scope, query: URLSearchParams, body: string): unknown {
    const route = name.replace(`/${encodeURIComponent(scope.recipient || "{id}")}`, "");
    const messages = this.#messagesOf(scope);
    const topic = this.topics.find((item) => route.split("/")[4] === item.topic);
    if (route === "GET /token") {
      const token = `rcp_${this.requests.length}`;
      const issued = { recipient: this.recipient, brand: query.get("workspace") ?? undefined };
      this.#tokens.set(`Bearer ${token}`, issued);
      return { ...issued, token };
    }
    if (/slack|destinations/.test(route)) return this.slack.route(route, query, body);
    if (route === "GET /v1/inbox") return { ...inbox.list(messages, query), last_event_id: String(this.#version) };
    if (route === "GET /v1/inbox/counts") return inbox.counts(messages);
    if (body && route.includes("/v1/inbox/")) {
      inbox.change(messages, route, JSON.parse(body));
      this.notify();
      return { unread: inbox.countIn(messages, "unread") };
    }
    if (route === "POST /v1/preferences/resubscribe") {
      const { category, channel } = JSON.parse(body);
      if (category === "comments") this.suppressions = this.suppressions.filter((item) => item.channel !== channel);
    }
    if (route === "PATCH /v1/preferences") {
      this.patches.push(JSON.parse(body));
      const { categories = {}, row_only = {}, frequency, quiet_hours = this.quietHours } = JSON.parse(body);
      this.frequency = frequency?.comments ?? this.frequency;
      this.quietHours = quiet_hours;
      for (const { category, channels } of this.classes) {
        const { push, ...others } = row_only[category] ?? categories[category] ?? {};
        Object.assign(channels, others, push === undefined ? {} : { apns: push, fcm: push });
      }
    }
    if (route.includes("/v1/preferences")) return this.#preferences();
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
