// The methods of `Belfry` that concern one recipient: profile, devices, destinations, preferences, topics, tokens and one-time codes.

import type { Client } from "openapi-fetch";

import type { components, paths } from "../generated/schema.js";
import { type ActionOptions, type CallOptions, checked, inPath, paginate, retryKey, unwrap, withKey } from "./calls.js";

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
export type CodeSent = Schemas["CodeSent"] & { replayed: boolean; home: string };

export interface WorkspaceOptions extends CallOptions {
  /** A brand that is a workspace. Without it, the call concerns the general preferences. */
  brand?: string;
}

const inWorkspace = (id: string, { brand, ...options }: WorkspaceOptions & ActionOptions) => ({
  params: { ...inPath({ id }), query: { brand } },
  ...withKey(options),
});

export abstract class RecipientMethods {
  abstract readonly api: Client<paths>;

  /** The URL of the region that sent `response`. */
  protected abstract homeOf(response: Response): string;

  /** Creates a recipient or replaces the whole profile. Registered devices are kept. */
  async putRecipient(id: string, profile: Profile, options: ActionOptions = {}): Promise<StoredRecipient> {
    return unwrap(await this.api.PUT("/v1/recipients/{id}", { params: inPath({ id }), body: profile, ...withKey(options) }));
  }

  /** Changes the given fields and attributes, and creates the recipient if needed. `null` removes a value. */
  async updateRecipient(id: string, changes: ProfilePatch, options: ActionOptions = {}): Promise<StoredRecipient> {
    return unwrap(await this.api.PATCH("/v1/recipients/{id}", { params: inPath({ id }), body: changes, ...withKey(options) }));
  }

  /** As `updateRecipient`, for up to 1,000 recipients. Also imports their `devices` and `preferences`. */
  async updateRecipients(recipients: ImportedRecipient[], options: ActionOptions = {}): Promise<Schemas["MergedRecipients"]> {
    return unwrap(await this.api.POST("/v1/recipients", { body: { recipients }, ...withKey(options) }));
  }

  /** All stored recipients, with addresses masked. */
  recipients({ signal }: CallOptions = {}): AsyncGenerator<StoredRecipient> {
    return paginate(async (cursor) => unwrap(await this.api.GET("/v1/recipients", { params: { query: { cursor } }, signal })));
  }

  /** Returns the profile and the devices, with addresses masked. Throws `not_found` for an unknown recipient. */
  async readRecipient(id: string, { signal }: CallOptions = {}): Promise<StoredRecipient> {
    return unwrap(await this.api.GET("/v1/recipients/{id}", { params: inPath({ id }), signal }));
  }

  /** Deletes the profile, devices and subscriptions. This is not an erasure: notifications are kept. */
  async deleteRecipient(id: string, options: ActionOptions = {}): Promise<void> {
    unwrap(await this.api.DELETE("/v1/recipients/{id}", { params: inPath({ id }), ...withKey(options) }));
  }

  /** Stops every message to the recipient, including codes and waiting messages. Others at the same address are unaffected. */
  async blockRecipient(id: string, reason: string, options: ActionOptions = {}): Promise<RecipientBlock> {
    return unwrap(await this.api.PUT("/v1/recipients/{id}/block", { params: inPath({ id }), body: { reason }, ...withKey(options) }));
  }

  /** Allows messages to a blocked recipient again. Those that the block has suppressed are not sent. */
  async unblockRecipient(id: string, options: ActionOptions = {}): Promise<void> {
    unwrap(await this.api.DELETE("/v1/recipients/{id}/block", { params: inPath({ id }), ...withKey(options) }));
  }

  /** Returns whether the recipient is `blocked`, and if so `since` when, `by` whom and for which `reason`. */
  async recipientBlock(id: string, { signal }: CallOptions = {}): Promise<RecipientBlock> {
    return unwrap(await this.api.GET("/v1/recipients/{id}/block", { params: inPath({ id }), signal }));
  }

  /** Registers a device for push notifications, or replaces the one that has `deviceId`. */
  async registerDevice(recipient: string, deviceId: string, device: Device, options: ActionOptions = {}): Promise<StoredDevice> {
    const params = inPath({ id: recipient, device: deviceId });
    return unwrap(await this.api.PUT("/v1/recipients/{id}/devices/{device}", { params, body: device, ...withKey(options) }));
  }

  async removeDevice(recipient: string, deviceId: string, options: ActionOptions = {}): Promise<void> {
    const params = inPath({ id: recipient, device: deviceId });
    unwrap(await this.api.DELETE("/v1/recipients/{id}/devices/{device}", { params, ...withKey(options) }));
  }

  /** Stores a chat or webhook destination, or replaces the one that has `id`. */
  async putDestination(recipient: string, id: string, destination: NewDestination, options: ActionOptions = {}): Promise<Destination> {
    const params = inPath({ id: recipient, destination: id });
    return unwrap(await this.api.PUT("/v1/recipients/{id}/destinations/{destination}", { params, body: destination, ...withKey(options) }));
  }

  async removeDestination(recipient: string, id: string, options: ActionOptions = {}): Promise<void> {
    const params = inPath({ id: recipient, destination: id });
    unwrap(await this.api.DELETE("/v1/recipients/{id}/destinations/{destination}", { params, ...withKey(options) }));
  }

  /** The recipient's destinations, with URLs masked. */
  async *destinations(recipient: string, { signal }: CallOptions = {}): AsyncGenerator<Destination> {
    yield* unwrap(await this.api.GET("/v1/recipients/{id}/destinations", { params: inPath({ id: recipient }), signal })).data;
  }

  /** Returns the recipient's own choices and, in `effective`, the result for each class and category. */
  async readPreferences(recipient: string, options: WorkspaceOptions = {}): Promise<StoredPreferences> {
    return unwrap(await this.api.GET("/v1/preferences/{id}", inWorkspace(recipient, options)));
  }

  /** Replaces the recipient's general choices, or those in one workspace. Omitted opt-outs are kept. */
  async putPreferences(recipient: string, preferences: Preferences, options: WorkspaceOptions & ActionOptions = {}): Promise<StoredPreferences> {
    return unwrap(await this.api.PUT("/v1/preferences/{id}", { ...inWorkspace(recipient, options), body: preferences }));
  }

  /** Changes the given choices and keeps the others. `null` removes a frequency or the quiet hours. */
  async updatePreferences(recipient: string, changes: Preferences, options: WorkspaceOptions & ActionOptions = {}): Promise<StoredPreferences> {
    return unwrap(await this.api.PATCH("/v1/preferences/{id}", { ...inWorkspace(recipient, options), body: changes }));
  }

  /** Deletes the recipient's choices, so that the defaults apply. */
  async resetPreferences(recipient: string, options: WorkspaceOptions & ActionOptions = {}): Promise<void> {
    unwrap(await this.api.DELETE("/v1/preferences/{id}", inWorkspace(recipient, options)));
  }

  /** Undoes the recipient's unsubscribe from one category, and records their consent. Call it only at their request. */
  async resubscribe(recipient: string, consent: Schemas["NewConsent"], options: WorkspaceOptions & ActionOptions = {}): Promise<StoredPreferences> {
    return unwrap(await this.api.POST("/v1/preferences/{id}/resubscribe", { ...inWorkspace(recipient, options), body: consent }));
  }

  /** Creates a link to the hosted preferences page. */
  async preferencesLink(
    recipient: string,
    { signal, ...body }: Schemas["NewPreferencesLink"] & CallOptions = {},
  ): Promise<Schemas["PreferencesLink"]> {
    return unwrap(await this.api.POST("/v1/preferences/{id}/link", { params: inPath({ id: recipient }), body, signal }));
  }

  /** The topics that the recipient subscribes to or has muted. */
  recipientTopics(recipient: string, { signal }: CallOptions = {}): AsyncGenerator<RecipientTopic> {
    const params = inPath({ id: recipient });
    return paginate(async (cursor) =>
      unwrap(await this.api.GET("/v1/recipients/{id}/topics", { params: { ...params, query: { cursor } }, signal })),
    );
  }

  /** Stops a topic's notifications to the recipient, even if they are subscribed again. */
  async muteTopic(recipient: string, topic: string, options: ActionOptions = {}): Promise<void> {
    unwrap(await this.api.PUT("/v1/recipients/{id}/topics/{topic}/mute", { params: inPath({ id: recipient, topic }), ...withKey(options) }));
  }

  async unmuteTopic(recipient: string, topic: string, options: ActionOptions = {}): Promise<void> {
    unwrap(await this.api.DELETE("/v1/recipients/{id}/topics/{topic}/mute", { params: inPath({ id: recipient, topic }), ...withKey(options) }));
  }

  /**
   * Creates a short-lived token for the recipient's browser or app. `lasts` is from `1s` to `1h`, by default `15m`.
   * With `brand`, the token reaches nothing of other brands. `app` does the same for apps, and `devices` needs it.
   */
  async recipientToken(
    recipient: string,
    can: readonly TokenScope[],
    { lasts, brand, app, signal }: CallOptions & { lasts?: string; brand?: string; app?: string } = {},
  ): Promise<RecipientToken> {
    const params = inPath({ id: recipient });
    return unwrap(await this.api.POST("/v1/recipients/{id}/token", { params, body: { can: [...can], lasts, brand, app }, signal }));
  }

  /** Sends a one-time code. Use a new `key` each time the user asks for a code: a repeated key sends nothing. */
  async sendCode(key: string, code: NewCode, { signal }: CallOptions = {}): Promise<CodeSent> {
    const params = { header: { "Idempotency-Key": checked(key) } };
    const answer = await this.api.POST("/v1/codes", { params, body: code, signal });
    const replayed = answer.response.headers.get("idempotency-replayed") === "true";
    return { ...unwrap(answer), replayed, home: this.homeOf(answer.response) };
  }

  /**
   * Checks a code that the user entered. A wrong code does not throw, so test `valid`. Each call gets a random
   * idempotency key; pass `key` only to retry the same form submission yourself, and never derive it from the code.
   * A code that was sent with a `binding` is valid only with the same text.
   */
  async checkCode(check: CodeCheck, { key = retryKey(), signal }: CallOptions & { key?: string } = {}): Promise<CodeChecked> {
    const params = { header: { "Idempotency-Key": checked(key) } };
    return unwrap(await this.api.POST("/v1/codes/check", { params, body: check, signal }));
  }
}
