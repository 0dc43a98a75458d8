// A client of Belfry. Every send has one key, which stays the same through retries and on the way to another region.

import createClient, { type Client } from "openapi-fetch";

import { type BatchPart, halve, splitBatch } from "./batches.js";
import { type ActionOptions, type CallOptions, checked, inPath, paginate, unwrap, withKey } from "./calls.js";
import { BatchFailed, BelfryError, NoAnswer, Refused } from "./errors.js";
import type { components, paths } from "../generated/schema.js";
import { CatalogMethods } from "./catalog.js";
import { type Options, Transport, pause } from "./transport.js";

export { BatchFailed, BelfryError, NoAnswer, NotFollowed, type Problem, Refused } from "./errors.js";
export type { components, paths } from "../generated/schema.js";
export type { Options, Retry } from "./transport.js";
export { type ActionOptions, type CallOptions, paginate, unwrap } from "./calls.js";
export { type Attachment, attachment } from "./attachments.js";
export type { Category, NewBrand, NewCategory } from "./catalog.js";
export type * from "./recipients.js";
export { InvalidWebhook, type Webhook, type WebhookHeaders, WebhookVerifier } from "./webhooks.js";

type Schemas = components["schemas"];
export type Intent = Schemas["NewNotification"];
export type BatchItem = Schemas["BatchItem"];
export type Notification = Schemas["Notification"];
export type OutboxMessage = Schemas["OutboxMessage"];
export type NewTrigger = Schemas["NewTrigger"];
export type NewTopicNotification = Schemas["NewTopicNotification"];
export type Trigger = Schemas["Trigger"];
export type NewWorkflowEvent = Schemas["NewWorkflowEvent"];
export type WorkflowRun = Schemas["WorkflowRun"];
export type DeliveryEvent = Schemas["DeliveryEvent"];
export type RunEvent = Schemas["RunEvent"];
export type ReplyEvent = Schemas["ReplyEvent"];
export type ConnectionEvent = Schemas["ConnectionEvent"];

/** A trigger that the server has stored durably. `replayed` and `home` are as in `Accepted`. */
export type Triggered = Schemas["TriggerReceipt"] & { replayed: boolean; home: string };

/** An event that the server has stored durably. `replayed` and `home` are as in `Accepted`. */
export type WorkflowEventSent = Schemas["WorkflowEventReceipt"] & { replayed: boolean; home: string };

export type Accepted = Schemas["Taken"] & {
  /** The server knew it already, perhaps from an earlier attempt of this very call. */
  replayed: boolean;
  /** The address of the region that has it, for `at`. */
  home: string;
};

/** An item of a batch that has no result yet. */
interface Open {
  at: number;
  item: BatchItem;
  hops: number;
  failures: number;
}

export class Belfry extends CatalogMethods {
  /** Every call of the API, typed by its path, with the same retries and the same way to other regions. */
  readonly api: Client<paths>;
  readonly #options: Options;
  readonly #transport: Transport;
  readonly #home: string;

  /** `home`: the region to begin at, as `at` does. */
  constructor(options: Options, home?: string) {
    super();
    this.#options = options;
    this.#transport = new Transport(options);
    this.#home = this.#transport.follow(home ?? options.url);
    this.api = createClient<paths>({ baseUrl: this.#home, fetch: (request) => this.#transport.call(this.#home, request) });
  }

  protected homeOf(response: Response): string {
    return this.#transport.answeredBy.get(response)!;
  }

  /** The same client, beginning at another region: where `Accepted.home` says that a notification is. */
  at(home: string): Belfry {
    return new Belfry(this.#options, home);
  }

  /** `key` names the intent, such as `order-42/shipped`: the same for every repeat of it, whoever repeats. */
  async send(key: string, intent: Intent, { signal }: CallOptions = {}): Promise<Accepted> {
    const params = { header: { "Idempotency-Key": checked(key) } };
    const answer = await this.api.POST("/v1/notifications", { params, body: intent, signal });
    const replayed = answer.response.headers.get("idempotency-replayed") === "true";
    return { ...unwrap(answer), replayed, home: this.#transport.answeredBy.get(answer.response)! };
  }

  /**
   * Sends the items in as many requests as their number and size need, and returns their results in the same order.
   * Items of other regions are sent there, and items that failed temporarily are retried without the rest. If any item
   * failed, it throws `BatchFailed` once all have been tried. If a request fails as a whole, each of its items has that error.
   */
  async sendBatch(items: BatchItem[], { signal }: CallOptions = {}): Promise<Accepted[]> {
    items.forEach((item) => checked(item.key));
    const results = new Array<Accepted | BelfryError>(items.length);
    let round = new Map<string, Open[]>();
    if (items.length > 0) round.set(this.#home, items.map((item, at) => ({ at, item, hops: 0, failures: 0 })));
    while (round.size > 0) {
      const next = new Map<string, Open[]>();
      let longest = 0;
      for await (const { open, part } of this.#sendRound(round, signal)) {
        open.forEach((one, at) => {
          const result = part instanceof BelfryError ? part : part.results[at]!;
          results[one.at] = result;
          if (part instanceof BelfryError || !(result instanceof Refused)) return;
          try {
            const [to, wait] = this.#nextFor(one, result, part.home);
            longest = Math.max(longest, wait);
            next.set(to, [...(next.get(to) ?? []), one]);
          } catch (error) {
            results[one.at] = ours(error);
          }
        });
      }
      await pause(longest, signal);
      round = next;
    }
    if (results.every((result): result is Accepted => !(result instanceof BelfryError))) return results;
    throw new BatchFailed(results);
  }

  /** Sends each region's items, and yields the items of each request with its outcome. */
  async *#sendRound(round: Map<string, Open[]>, signal?: AbortSignal) {
    for (const [home, open] of round) {
      const region = this.at(home);
      const queue = splitBatch(open);
      for (let next = queue.shift(); next; next = queue.shift()) {
        const part = await region.#sendPart(next, signal).catch(ours);
        if (part instanceof Refused && part.status === 413 && next.entries.length > 1) queue.unshift(...halve(next));
        else yield { open: next.entries, part };
      }
    }
  }

  /** Where an item goes next and after how long; throws what it ends with. */
  #nextFor(one: Open, error: Refused, answered: string): [string, number] {
    if (typeof error.elsewhere === "string") return [this.#transport.follow(error.elsewhere, one.hops++), 0];
    const wait = this.#transport.wait(++one.failures, error, true);
    if (wait === undefined) throw error;
    return [answered, wait];
  }

  async #sendPart({ entries, isOversized }: BatchPart<Open>, signal?: AbortSignal) {
    const items = entries.map((entry) => entry.item);
    if (isOversized) {
      const { key, ...intent } = items[0]!;
      const accepted = await this.send(key, intent, { signal });
      return { home: accepted.home, results: [accepted] };
    }
    const answer = await this.api.POST("/v1/notifications/batch", { body: { items }, signal });
    const told = unwrap(answer).data;
    if (told?.length !== items.length || told.some((one, at) => one.key !== items[at]!.key)) {
      throw new NoAnswer(new Error("the batch results do not match the items that were sent"));
    }
    const home = this.#transport.answeredBy.get(answer.response)!;
    const results = told.map(({ notification, replayed, status, problem }) =>
      notification ? { ...notification, replayed, home } : new Refused(status, problem),
    );
    return { home, results };
  }

  /** `not_found` also where it is another region's: see `at`. */
  async read(id: string, { signal }: CallOptions = {}): Promise<Notification> {
    return unwrap(await this.api.GET("/v1/notifications/{id}", { params: { path: { id } }, signal }));
  }

  async cancel(id: string, why: string, options: ActionOptions = {}): Promise<Schemas["Cancellation"]> {
    return unwrap(await this.api.POST("/v1/notifications/{id}/cancel", { params: { path: { id } }, body: { why }, ...withKey(options) }));
  }

  /** Every notification that matches, newest first. Pages are fetched as they are read. */
  search(filter: Schemas["Search"], { signal }: CallOptions = {}): AsyncGenerator<Notification> {
    return paginate(async (cursor) =>
      unwrap(await this.api.POST("/v1/notifications/search", { body: { ...filter, cursor: cursor ?? filter.cursor }, signal })),
    );
  }

  /** Subscribes up to 1,000 recipients, and returns how many were not subscribers before. */
  async subscribe(topic: string, recipients: string[], options: ActionOptions = {}): Promise<number> {
    const params = { path: { topic } };
    return unwrap(await this.api.POST("/v1/topics/{topic}/subscribers", { params, body: { add: recipients }, ...withKey(options) })).added;
  }

  /** Unsubscribes up to 1,000 recipients, and returns how many were subscribers. */
  async unsubscribe(topic: string, recipients: string[], options: ActionOptions = {}): Promise<number> {
    const params = { path: { topic } };
    return unwrap(await this.api.POST("/v1/topics/{topic}/subscribers", { params, body: { remove: recipients }, ...withKey(options) })).removed;
  }

  /** The topics that have subscribers, by name. */
  topics({ signal }: CallOptions = {}): AsyncGenerator<Schemas["TopicList"]["data"][number]> {
    return paginate(async (cursor) => unwrap(await this.api.GET("/v1/topics", { params: { query: { cursor } }, signal })));
  }

  /** A topic's subscribers, by id. */
  subscribers(topic: string, { signal }: CallOptions = {}): AsyncGenerator<Schemas["SubscriberList"]["data"][number]> {
    return paginate(async (cursor) =>
      unwrap(await this.api.GET("/v1/topics/{topic}/subscribers", { params: { path: { topic }, query: { cursor } }, signal })),
    );
  }

  /** Sends one notification to each subscriber. `key` must be the same on every retry. */
  async notifyTopic(topic: string, key: string, notification: NewTopicNotification, { signal }: CallOptions = {}): Promise<Triggered> {
    const params = { path: { topic }, header: { "Idempotency-Key": checked(key) } };
    return this.#receipt(await this.api.POST("/v1/topics/{topic}/notifications", { params, body: notification, signal }));
  }

  /** Triggers a workflow. `key` identifies the event, such as `comment-9`, and must be the same on every retry. */
  async trigger(workflow: string, key: string, trigger: NewTrigger, { signal }: CallOptions = {}): Promise<Triggered> {
    const params = { path: { name: workflow }, header: { "Idempotency-Key": checked(key) } };
    return this.#receipt(await this.api.POST("/v1/workflows/{name}/trigger", { params, body: trigger, signal }));
  }

  /** Ends the `wait_for` steps that name the event, in the recipient's runs. `key` must be the same on every retry. */
  async sendWorkflowEvent(workflow: string, key: string, event: NewWorkflowEvent, { signal }: CallOptions = {}): Promise<WorkflowEventSent> {
    const params = { ...inPath({ name: workflow }), header: { "Idempotency-Key": checked(key) } };
    return this.#receipt(await this.api.POST("/v1/workflows/{name}/events", { params, body: event, signal }));
  }

  #receipt<T>(answer: { data?: T; error?: unknown; response: Response }): T & { replayed: boolean; home: string } {
    const replayed = answer.response.headers.get("idempotency-replayed") === "true";
    return { ...unwrap(answer), replayed, home: this.#transport.answeredBy.get(answer.response)! };
  }

  /**
   * Cancels the runs of the triggers that have `cancelKey`: all of them, or those of `recipients`. With `sequence`, it
   * covers the triggers with the same or a lower one, also those that arrive later.
   */
  async cancelWorkflow(
    workflow: string,
    cancelKey: string,
    { recipients, sequence, ...options }: ActionOptions & { recipients?: string[]; sequence?: number } = {},
  ): Promise<Schemas["WorkflowCancellation"]> {
    const body = { cancel_key: cancelKey, recipients, sequence };
    return unwrap(await this.api.POST("/v1/workflows/{name}/cancel", { params: { path: { name: workflow } }, body, ...withKey(options) }));
  }

  /**
   * Removes one request's messages from every inbox, and cancels its runs and unsent messages. With `cancel_key`,
   * `sequence` selects the triggers with the same or a lower one, whenever they arrive.
   */
  async withdraw(body: Schemas["NewWithdrawal"], options: ActionOptions = {}): Promise<Schemas["Withdrawal"]> {
    return unwrap(await this.api.POST("/v1/withdrawals", { body, ...withKey(options) }));
  }

  /** Also throws `not_found` if the trigger is in another region: see `at`. */
  async readTrigger(id: string, { signal }: CallOptions = {}): Promise<Trigger> {
    return unwrap(await this.api.GET("/v1/triggers/{id}", { params: { path: { id } }, signal }));
  }

  /** A workflow's triggers, newest first. With `cancelKey`, only those that have it and were not replaced. */
  triggers(
    workflow: string,
    { cancelKey, signal }: CallOptions & { cancelKey?: string } = {},
  ): AsyncGenerator<Schemas["TriggerList"]["data"][number]> {
    return paginate(async (cursor) => {
      const params = { ...inPath({ name: workflow }), query: { cancel_key: cancelKey, cursor } };
      return unwrap(await this.api.GET("/v1/workflows/{name}/triggers", { params, signal }));
    });
  }

  /** A trigger's runs. With `reached: false`, those of the people whom it has not reached, each with `unreached`. */
  runs(id: string, { reached, signal }: CallOptions & { reached?: boolean } = {}): AsyncGenerator<WorkflowRun> {
    return paginate(async (cursor) =>
      unwrap(await this.api.GET("/v1/triggers/{id}/runs", { params: { path: { id }, query: { reached, cursor } }, signal })),
    );
  }

  async readRun(id: string, { signal }: CallOptions = {}): Promise<WorkflowRun> {
    return unwrap(await this.api.GET("/v1/runs/{id}", { params: { path: { id } }, signal }));
  }

  /** Deletes the messages, idempotency keys and recipients of the `test` environment. Needs a key of that environment. */
  async resetTestEnvironment(options: ActionOptions = {}): Promise<void> {
    unwrap(await this.api.POST("/v1/test/reset", withKey(options)));
  }

  /** For your own tests: what would have been sent to one address. */
  mailbox(to: string): Mailbox {
    return new Mailbox(this.api, to);
  }
}

/** What the outbox has for one address. All messages of a key of the environment `test` go there. */
export class Mailbox {
  #seen = 0;

  constructor(
    private readonly api: Client<paths>,
    private readonly to: string,
  ) {}

  /** The next that this has not returned yet, as soon as it is there. Throws after `withinMs`, rounded up to seconds. */
  async next(withinMs = 10_000): Promise<OutboxMessage> {
    const end = performance.now() + withinMs;
    do {
      const wait = Math.min(30, Math.max(0, Math.ceil((end - performance.now()) / 1000)));
      const [message] = await this.#page(this.#seen, wait);
      if (message) {
        this.#seen = message.seq;
        return message;
      }
    } while (performance.now() < end);
    throw new BelfryError(`timed out after ${withinMs} ms waiting for a message in the outbox`);
  }

  /** All that are there now, the oldest first. */
  all(): Promise<OutboxMessage[]> {
    return this.#page(0, 0);
  }

  /** Leaves what went to other addresses, so that tests can run side by side. */
  async clear(): Promise<void> {
    unwrap(await this.api.DELETE("/v1/outbox", { params: { query: { to: this.to } } }));
  }

  async #page(after: number, wait: number): Promise<OutboxMessage[]> {
    const messages: OutboxMessage[] = [];
    const all = paginate(async (cursor) => {
      const query = { to: this.to, after, cursor, wait: cursor ? 0 : wait };
      const page = unwrap(await this.api.GET("/v1/outbox", { params: { query } }));
      return { data: page.messages, next_cursor: page.next_cursor };
    });
    for await (const message of all) messages.push(message);
    return messages.sort((one, other) => one.seq - other.seq);
  }
}

function ours(error: unknown): BelfryError {
  if (error instanceof BelfryError) return error;
  throw error;
}
