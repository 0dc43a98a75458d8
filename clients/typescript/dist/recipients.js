// The methods of `Belfry` that concern one recipient: profile, devices, destinations, preferences, topics, tokens and one-time codes.
import { checked, inPath, paginate, retryKey, unwrap, withKey } from "./calls.js";
const inWorkspace = (id, { brand, ...options }) => ({
    params: { ...inPath({ id }), query: { brand } },
    ...withKey(options),
});
export class RecipientMethods {
    /** Creates a recipient or replaces the whole profile. Registered devices are kept. */
    async putRecipient(id, profile, options = {}) {
        return unwrap(await this.api.PUT("/v1/recipients/{id}", { params: inPath({ id }), body: profile, ...withKey(options) }));
    }
    /** Changes the given fields and attributes, and creates the recipient if needed. `null` removes a value. */
    async updateRecipient(id, changes, options = {}) {
        return unwrap(await this.api.PATCH("/v1/recipients/{id}", { params: inPath({ id }), body: changes, ...withKey(options) }));
    }
    /** As `updateRecipient`, for up to 1,000 recipients. Also imports their `devices` and `preferences`. */
    async updateRecipients(recipients, options = {}) {
        return unwrap(await this.api.POST("/v1/recipients", { body: { recipients }, ...withKey(options) }));
    }
    /** All stored recipients, with addresses masked. */
    recipients({ signal } = {}) {
        return paginate(async (cursor) => unwrap(await this.api.GET("/v1/recipients", { params: { query: { cursor } }, signal })));
    }
    /** Returns the profile and the devices, with addresses masked. Throws `not_found` for an unknown recipient. */
    async readRecipient(id, { signal } = {}) {
        return unwrap(await this.api.GET("/v1/recipients/{id}", { params: inPath({ id }), signal }));
    }
    /** Deletes the profile, devices and subscriptions. This is not an erasure: notifications are kept. */
    async deleteRecipient(id, options = {}) {
        unwrap(await this.api.DELETE("/v1/recipients/{id}", { params: inPath({ id }), ...withKey(options) }));
    }
    /** Stops every message to the recipient, including codes and waiting messages. Others at the same address are unaffected. */
    async blockRecipient(id, reason, options = {}) {
        return unwrap(await this.api.PUT("/v1/recipients/{id}/block", { params: inPath({ id }), body: { reason }, ...withKey(options) }));
    }
    /** Allows messages to a blocked recipient again. Those that the block has suppressed are not sent. */
    async unblockRecipient(id, options = {}) {
        unwrap(await this.api.DELETE("/v1/recipients/{id}/block", { params: inPath({ id }), ...withKey(options) }));
    }
    /** Returns whether the recipient is `blocked`, and if so `since` when, `by` whom and for which `reason`. */
    async recipientBlock(id, { signal } = {}) {
        return unwrap(await this.api.GET("/v1/recipients/{id}/block", { params: inPath({ id }), signal }));
    }
    /** Registers a device for push notifications, or replaces the one that has `deviceId`. */
    async registerDevice(recipient, deviceId, device, options = {}) {
        const params = inPath({ id: recipient, device: deviceId });
        return unwrap(await this.api.PUT("/v1/recipients/{id}/devices/{device}", { params, body: device, ...withKey(options) }));
    }
    async removeDevice(recipient, deviceId, options = {}) {
        const params = inPath({ id: recipient, device: deviceId });
        unwrap(await this.api.DELETE("/v1/recipients/{id}/devices/{device}", { params, ...withKey(options) }));
    }
    /** Stores a chat or webhook destination, or replaces the one that has `id`. */
    async putDestination(recipient, id, destination, options = {}) {
        const params = inPath({ id: recipient, destination: id });
        return unwrap(await this.api.PUT("/v1/recipients/{id}/destinations/{destination}", { params, body: destination, ...withKey(options) }));
    }
    async removeDestination(recipient, id, options = {}) {
        const params = inPath({ id: recipient, destination: id });
        unwrap(await this.api.DELETE("/v1/recipients/{id}/destinations/{destination}", { params, ...withKey(options) }));
    }
    /** The recipient's destinations, with URLs masked. */
    async *destinations(recipient, { signal } = {}) {
        yield* unwrap(await this.api.GET("/v1/recipients/{id}/destinations", { params: inPath({ id: recipient }), signal })).data;
    }
    /** Returns the recipient's own choices and, in `effective`, the result for each class and category. */
    async readPreferences(recipient, options = {}) {
        return unwrap(await this.api.GET("/v1/preferences/{id}", inWorkspace(recipient, options)));
    }
    /** Replaces the recipient's general choices, or those in one workspace. Omitted opt-outs are kept. */
    async putPreferences(recipient, preferences, options = {}) {
        return unwrap(await this.api.PUT("/v1/preferences/{id}", { ...inWorkspace(recipient, options), body: preferences }));
    }
    /** Changes the given choices and keeps the others. `null` removes a frequency or the quiet hours. */
    async updatePreferences(recipient, changes, options = {}) {
        return unwrap(await this.api.PATCH("/v1/preferences/{id}", { ...inWorkspace(recipient, options), body: changes }));
    }
    /** Deletes the recipient's choices, so that the defaults apply. */
    async resetPreferences(recipient, options = {}) {
        unwrap(await this.api.DELETE("/v1/preferences/{id}", inWorkspace(recipient, options)));
    }
    /** Undoes the recipient's unsubscribe from one category, and records their consent. Call it only at their request. */
    async resubscribe(recipient, consent, options = {}) {
        return unwrap(await this.api.POST("/v1/preferences/{id}/resubscribe", { ...inWorkspace(recipient, options), body: consent }));
    }
    /** Creates a link to the hosted preferences page. */
    async preferencesLink(recipient, { signal, ...body } = {}) {
        return unwrap(await this.api.POST("/v1/preferences/{id}/link", { params: inPath({ id: recipient }), body, signal }));
    }
    /** The topics that the recipient subscribes to or has muted. */
    recipientTopics(recipient, { signal } = {}) {
        const params = inPath({ id: recipient });
        return paginate(async (cursor) => unwrap(await this.api.GET("/v1/recipients/{id}/topics", { params: { ...params, query: { cursor } }, signal })));
    }
    /** Stops a topic's notifications to the recipient, even if they are subscribed again. */
    async muteTopic(recipient, topic, options = {}) {
        unwrap(await this.api.PUT("/v1/recipients/{id}/topics/{topic}/mute", { params: inPath({ id: recipient, topic }), ...withKey(options) }));
    }
    async unmuteTopic(recipient, topic, options = {}) {
        unwrap(await this.api.DELETE("/v1/recipients/{id}/topics/{topic}/mute", { params: inPath({ id: recipient, topic }), ...withKey(options) }));
    }
    /**
     * Creates a short-lived token for the recipient's browser or app. `lasts` is from `1s` to `1h`, by default `15m`.
     * With `brand`, the token reaches nothing of other brands. `app` does the same for apps, and `devices` needs it.
     */
    async recipientToken(recipient, can, { lasts, brand, app, signal } = {}) {
        const params = inPath({ id: recipient });
        return unwrap(await this.api.POST("/v1/recipients/{id}/token", { params, body: { can: [...can], lasts, brand, app }, signal }));
    }
    /** Sends a one-time code. Use a new `key` each time the user asks for a code: a repeated key sends nothing. */
    async sendCode(key, code, { signal } = {}) {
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
    async checkCode(check, { key = retryKey(), signal } = {}) {
        const params = { header: { "Idempotency-Key": checked(key) } };
        return unwrap(await this.api.POST("/v1/codes/check", { params, body: check, signal }));
    }
}
