import type { Client } from "openapi-fetch";
import type { components, paths } from "../../generated/schema.js";
import { type ActionOptions, type CallOptions } from "./calls.js";
type Schemas = components["schemas"];
export type Profile = Schemas["Profile"];
export type ProfilePatch = Schemas["ProfilePatch"];
export type InlineRecipient = Schemas["InlineRecipient"];
export type ImportedRecipient = Schemas["ImportedRecipient"];
export type StoredRecipient = Schemas["StoredRecipient"];
export type RecipientBlock = Schemas["RecipientBlock"];
export type Device = Schemas["Device"];
export type StoredDevice = Schemas["StoredDevice"];
export type NewDestination = Schemas["NewDestination"];
export type Destination = Schemas["Destination"];
export type Preferences = Schemas["Preferences"];
export type StoredPreferences = Schemas["StoredPreferences"];
export type RecipientTopic = Schemas["RecipientTopic"];
export type RecipientToken = Schemas["RecipientToken"];
export type TokenScope = RecipientToken["can"][number];
export type NewCode = Schemas["NewCode"];
export type CodeCheck = Schemas["CodeCheck"];
export type CodeChecked = Schemas["CodeChecked"];
/** A one-time code that is on its way. `replayed` and `home` are as in `Accepted`. */
export type CodeSent = Schemas["CodeSent"] & {
    replayed: boolean;
    home: string;
};
export interface WorkspaceOptions extends CallOptions {
    /** A brand that is a workspace. Without it, the call concerns the general preferences. */
    brand?: string;
}
export declare abstract class RecipientMethods {
    abstract readonly api: Client<paths>;
    /** The URL of the region that sent `response`. */
    protected abstract homeOf(response: Response): string;
    /** Creates a recipient or replaces the whole profile. Registered devices are kept. */
    putRecipient(id: string, profile: Profile, options?: ActionOptions): Promise<StoredRecipient>;
    /** Changes the given fields and attributes, and creates the recipient if needed. `null` removes a value. */
    updateRecipient(id: string, changes: ProfilePatch, options?: ActionOptions): Promise<StoredRecipient>;
    /** As `updateRecipient`, for up to 1,000 recipients. Also imports their `devices` and `preferences`. */
    updateRecipients(recipients: ImportedRecipient[], options?: ActionOptions): Promise<Schemas["MergedRecipients"]>;
    /** All stored recipients, with addresses masked. */
    recipients({ signal }?: CallOptions): AsyncGenerator<StoredRecipient>;
    /** Returns the profile and the devices, with addresses masked. Throws `not_found` for an unknown recipient. */
    readRecipient(id: string, { signal }?: CallOptions): Promise<StoredRecipient>;
    /** Deletes the profile, devices and subscriptions. This is not an erasure: notifications are kept. */
    deleteRecipient(id: string, options?: ActionOptions): Promise<void>;
    /** Stops every message to the recipient, including codes and waiting messages. Others at the same address are unaffected. */
    blockRecipient(id: string, reason: string, options?: ActionOptions): Promise<RecipientBlock>;
    /** Allows messages to a blocked recipient again. Those that the block has suppressed are not sent. */
    unblockRecipient(id: string, options?: ActionOptions): Promise<void>;
    /** Returns whether the recipient is `blocked`, and if so `since` when, `by` whom and for which `reason`. */
    recipientBlock(id: string, { signal }?: CallOptions): Promise<RecipientBlock>;
    /** Registers a device for push notifications, or replaces the one that has `deviceId`. */
    registerDevice(recipient: string, deviceId: string, device: Device, options?: ActionOptions): Promise<StoredDevice>;
    removeDevice(recipient: string, deviceId: string, options?: ActionOptions): Promise<void>;
    /** Stores a chat or webhook destination, or replaces the one that has `id`. */
    putDestination(recipient: string, id: string, destination: NewDestination, options?: ActionOptions): Promise<Destination>;
    removeDestination(recipient: string, id: string, options?: ActionOptions): Promise<void>;
    /** The recipient's destinations, with URLs masked. */
    destinations(recipient: string, { signal }?: CallOptions): AsyncGenerator<Destination>;
    /** Returns the recipient's own choices and, in `effective`, the result for each class and category. */
    readPreferences(recipient: string, options?: WorkspaceOptions): Promise<StoredPreferences>;
    /** Replaces the recipient's general choices, or those in one workspace. Omitted opt-outs are kept. */
    putPreferences(recipient: string, preferences: Preferences, options?: WorkspaceOptions & ActionOptions): Promise<StoredPreferences>;
    /** Changes the given choices and keeps the others. `null` removes a frequency or the quiet hours. */
    updatePreferences(recipient: string, changes: Preferences, options?: WorkspaceOptions & ActionOptions): Promise<StoredPreferences>;
    /** Deletes the recipient's choices, so that the defaults apply. */
    resetPreferences(recipient: string, options?: WorkspaceOptions & ActionOptions): Promise<void>;
    /** Undoes the recipient's unsubscribe from one category, and records their consent. Call it only at their request. */
    resubscribe(recipient: string, consent: Schemas["NewConsent"], options?: WorkspaceOptions & ActionOptions): Promise<StoredPreferences>;
    /** Creates a link to the hosted preferences page. */
    preferencesLink(recipient: string, { signal, ...body }?: Schemas["NewPreferencesLink"] & CallOptions): Promise<Schemas["PreferencesLink"]>;
    /** The topics that the recipient subscribes to or has muted. */
    recipientTopics(recipient: string, { signal }?: CallOptions): AsyncGenerator<RecipientTopic>;
    /** Stops a topic's notifications to the recipient, even if they are subscribed again. */
    muteTopic(recipient: string, topic: string, options?: ActionOptions): Promise<void>;
    unmuteTopic(recipient: string, topic: string, options?: ActionOptions): Promise<void>;
    /**
     * Creates a short-lived token for the recipient's browser or app. `lasts` is from `1s` to `1h`, by default `15m`.
     * With `brand`, the token reaches nothing of other brands. `app` does the same for apps, and `devices` needs it.
     */
    recipientToken(recipient: string, can: readonly TokenScope[], { lasts, brand, app, signal }?: CallOptions & {
        lasts?: string;
        brand?: string;
        app?: string;
    }): Promise<RecipientToken>;
    /** Sends a one-time code. Use a new `key` each time the user asks for a code: a repeated key sends nothing. */
    sendCode(key: string, code: NewCode, { signal }?: CallOptions): Promise<CodeSent>;
    /**
     * Checks a code that the user entered. A wrong code does not throw, so test `valid`. Each call gets a random
     * idempotency key; pass `key` only to retry the same form submission yourself, and never derive it from the code.
     * A code that was sent with a `binding` is valid only with the same text.
     */
    checkCode(check: CodeCheck, { key, signal }?: CallOptions & {
        key?: string;
    }): Promise<CodeChecked>;
}
export {};
