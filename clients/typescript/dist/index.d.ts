import { type Client } from "openapi-fetch";
import { type ActionOptions, type CallOptions } from "./calls.js";
import type { components, paths } from "../generated/schema.js";
import { CatalogMethods } from "./catalog.js";
import { type Options } from "./transport.js";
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
export type Triggered = Schemas["TriggerReceipt"] & {
    replayed: boolean;
    home: string;
};
/** An event that the server has stored durably. `replayed` and `home` are as in `Accepted`. */
export type WorkflowEventSent = Schemas["WorkflowEventReceipt"] & {
    replayed: boolean;
    home: string;
};
export type Accepted = Schemas["Taken"] & {
    /** The server knew it already, perhaps from an earlier attempt of this very call. */
    replayed: boolean;
    /** The address of the region that has it, for `at`. */
    home: string;
};
export declare class Belfry extends CatalogMethods {
    #private;
    /** Every call of the API, typed by its path, with the same retries and the same way to other regions. */
    readonly api: Client<paths>;
    /** `home`: the region to begin at, as `at` does. */
    constructor(options: Options, home?: string);
    protected homeOf(response: Response): string;
    /** The same client, beginning at another region: where `Accepted.home` says that a notification is. */
    at(home: string): Belfry;
    /** `key` names the intent, such as `order-42/shipped`: the same for every repeat of it, whoever repeats. */
    send(key: string, intent: Intent, { signal }?: CallOptions): Promise<Accepted>;
    /**
     * Sends the items in as many requests as their number and size need, and returns their results in the same order.
     * Items of other regions are sent there, and items that failed temporarily are retried without the rest. If any item
     * failed, it throws `BatchFailed` once all have been tried. If a request fails as a whole, each of its items has that error.
     */
    sendBatch(items: BatchItem[], { signal }?: CallOptions): Promise<Accepted[]>;
    /** `not_found` also where it is another region's: see `at`. */
    read(id: string, { signal }?: CallOptions): Promise<Notification>;
    cancel(id: string, why: string, options?: ActionOptions): Promise<Schemas["Cancellation"]>;
    /** Every notification that matches, newest first. Pages are fetched as they are read. */
    search(filter: Schemas["Search"], { signal }?: CallOptions): AsyncGenerator<Notification>;
    /** Subscribes up to 1,000 recipients, and returns how many were not subscribers before. */
    subscribe(topic: string, recipients: string[], options?: ActionOptions): Promise<number>;
    /** Unsubscribes up to 1,000 recipients, and returns how many were subscribers. */
    unsubscribe(topic: string, recipients: string[], options?: ActionOptions): Promise<number>;
    /** The topics that have subscribers, by name. */
    topics({ signal }?: CallOptions): AsyncGenerator<Schemas["TopicList"]["data"][number]>;
    /** A topic's subscribers, by id. */
    subscribers(topic: string, { signal }?: CallOptions): AsyncGenerator<Schemas["SubscriberList"]["data"][number]>;
    /** Sends one notification to each subscriber. `key` must be the same on every retry. */
    notifyTopic(topic: string, key: string, notification: NewTopicNotification, { signal }?: CallOptions): Promise<Triggered>;
    /** Triggers a workflow. `key` identifies the event, such as `comment-9`, and must be the same on every retry. */
    trigger(workflow: string, key: string, trigger: NewTrigger, { signal }?: CallOptions): Promise<Triggered>;
    /** Ends the `wait_for` steps that name the event, in the recipient's runs. `key` must be the same on every retry. */
    sendWorkflowEvent(workflow: string, key: string, event: NewWorkflowEvent, { signal }?: CallOptions): Promise<WorkflowEventSent>;
    /**
     * Cancels the runs of the triggers that have `cancelKey`: all of them, or those of `recipients`. With `sequence`, it
     * covers the triggers with the same or a lower one, also those that arrive later.
     */
    cancelWorkflow(workflow: string, cancelKey: string, { recipients, sequence, ...options }?: ActionOptions & {
        recipients?: string[];
        sequence?: number;
    }): Promise<Schemas["WorkflowCancellation"]>;
    /**
     * Removes one request's messages from every inbox, and cancels its runs and unsent messages. With `cancel_key`,
     * `sequence` selects the triggers with the same or a lower one, whenever they arrive.
     */
    withdraw(body: Schemas["NewWithdrawal"], options?: ActionOptions): Promise<Schemas["Withdrawal"]>;
    /** Also throws `not_found` if the trigger is in another region: see `at`. */
    readTrigger(id: string, { signal }?: CallOptions): Promise<Trigger>;
    /** A workflow's triggers, newest first. With `cancelKey`, only those that have it and were not replaced. */
    triggers(workflow: string, { cancelKey, signal }?: CallOptions & {
        cancelKey?: string;
    }): AsyncGenerator<Schemas["TriggerList"]["data"][number]>;
    /** A trigger's runs. With `reached: false`, those of the people whom it has not reached, each with `unreached`. */
    runs(id: string, { reached, signal }?: CallOptions & {
        reached?: boolean;
    }): AsyncGenerator<WorkflowRun>;
    readRun(id: string, { signal }?: CallOptions): Promise<WorkflowRun>;
    /** Deletes the messages, idempotency keys and recipients of the `test` environment. Needs a key of that environment. */
    resetTestEnvironment(options?: ActionOptions): Promise<void>;
    /** For your own tests: what would have been sent to one address. */
    mailbox(to: string): Mailbox;
}
/** What the outbox has for one address. All messages of a key of the environment `test` go there. */
export declare class Mailbox {
    #private;
    private readonly api;
    private readonly to;
    constructor(api: Client<paths>, to: string);
    /** The next that this has not returned yet, as soon as it is there. Throws after `withinMs`, rounded up to seconds. */
    next(withinMs?: number): Promise<OutboxMessage>;
    /** All that are there now, the oldest first. */
    all(): Promise<OutboxMessage[]>;
    /** Leaves what went to other addresses, so that tests can run side by side. */
    clear(): Promise<void>;
}
