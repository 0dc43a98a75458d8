// The methods of `Belfry` that concern one recipient: profile, devices, preferences, topics, tokens and one-time codes.
import { checked, inPath, paginate, unwrap } from "./calls.js";
export class RecipientMethods {
    /** Creates a recipient or replaces the whole profile. Registered devices are kept. */
    async putRecipient(id, profile, { signal } = {}) {
        return unwrap(await this.api.PUT("/v1/recipients/{id}", { params: inPath({ id }), body: profile, signal }));
    }
    /** Returns the profile and the devices, with addresses masked. Throws `not_found` for an unknown recipient. */
    async readRecipient(id, { signal } = {}) {
        return unwrap(await this.api.GET("/v1/recipients/{id}", { params: inPath({ id }), signal }));
    }
    /** Deletes the profile, devices and subscriptions. This is not an erasure: notifications are kept. */
    async deleteRecipient(id, { signal } = {}) {
        unwrap(await this.api.DELETE("/v1/recipients/{id}", { params: inPath({ id }), signal }));
    }
    /** Registers a device for push notifications, or replaces the one that has `deviceId`. */
    async registerDevice(recipient, deviceId, device, { signal } = {}) {
        const params = inPath({ id: recipient, device: deviceId });
        return unwrap(await this.api.PUT("/v1/recipients/{id}/devices/{device}", { params, body: device, signal }));
    }
    async removeDevice(recipient, deviceId, { signal } = {}) {
        const params = inPath({ id: recipient, device: deviceId });
        unwrap(await this.api.DELETE("/v1/recipients/{id}/devices/{device}", { params, signal }));
    }
    /** Returns the recipient's own choices and, in `effective`, the result for each class. */
    async readPreferences(recipient, { signal } = {}) {
        return unwrap(await this.api.GET("/v1/preferences/{id}", { params: inPath({ id: recipient }), signal }));
    }
    /** Replaces all of the recipient's choices. */
    async putPreferences(recipient, preferences, { signal } = {}) {
        return unwrap(await this.api.PUT("/v1/preferences/{id}", { params: inPath({ id: recipient }), body: preferences, signal }));
    }
    /** Changes the given choices and keeps the others. */
    async updatePreferences(recipient, changes, { signal } = {}) {
        return unwrap(await this.api.PATCH("/v1/preferences/{id}", { params: inPath({ id: recipient }), body: changes, signal }));
    }
    /** Deletes the recipient's choices, so that the defaults apply. */
    async resetPreferences(recipient, { signal } = {}) {
        unwrap(await this.api.DELETE("/v1/preferences/{id}", { params: inPath({ id: recipient }), signal }));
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
    async muteTopic(recipient, topic, { signal } = {}) {
        unwrap(await this.api.PUT("/v1/recipients/{id}/topics/{topic}/mute", { params: inPath({ id: recipient, topic }), signal }));
    }
    async unmuteTopic(recipient, topic, { signal } = {}) {
        unwrap(await this.api.DELETE("/v1/recipients/{id}/topics/{topic}/mute", { params: inPath({ id: recipient, topic }), signal }));
    }
    /** Creates a short-lived token for the recipient's browser or app. `lasts` is from `1s` to `1h`, by default `15m`. */
    async recipientToken(recipient, can, { lasts, signal } = {}) {
        const params = inPath({ id: recipient });
        return unwrap(await this.api.POST("/v1/recipients/{id}/token", { params, body: { can: [...can], lasts }, signal }));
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
     */
    async checkCode(check, { key = crypto.randomUUID(), signal } = {}) {
        const params = { header: { "Idempotency-Key": checked(key) } };
        return unwrap(await this.api.POST("/v1/codes/check", { params, body: check, signal }));
    }
}
