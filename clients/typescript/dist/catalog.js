// The methods of `Belfry` that define what messages refer to: brands, categories and the details of topics.
import { inPath, unwrap, withKey } from "./calls.js";
import { RecipientMethods } from "./recipients.js";
export class CatalogMethods extends RecipientMethods {
    /** Creates or replaces a brand. `workspace` and `defaults` stay as they are if omitted. */
    async putBrand(id, brand, options = {}) {
        return unwrap(await this.api.PUT("/v1/brands/{id}", { params: inPath({ id }), body: brand, ...withKey(options) }));
    }
    /** Creates or replaces a category. Its class cannot change. */
    async putCategory(name, category, options = {}) {
        return unwrap(await this.api.PUT("/v1/categories/{name}", { params: inPath({ name }), body: category, ...withKey(options) }));
    }
    async readCategory(name, { signal } = {}) {
        return unwrap(await this.api.GET("/v1/categories/{name}", { params: inPath({ name }), signal }));
    }
    /** Deletes a category. Recipients' opt-outs are kept. */
    async deleteCategory(name, options = {}) {
        unwrap(await this.api.DELETE("/v1/categories/{name}", { params: inPath({ name }), ...withKey(options) }));
    }
    /** All categories, by name. */
    async *categories({ signal } = {}) {
        yield* unwrap(await this.api.GET("/v1/categories", { signal })).data;
    }
    /** Replaces a topic's title and brand. Its subscribers are kept. */
    async putTopic(topic, details, options = {}) {
        return unwrap(await this.api.PUT("/v1/topics/{topic}", { params: inPath({ topic }), body: details, ...withKey(options) }));
    }
    async readTopic(topic, { signal } = {}) {
        return unwrap(await this.api.GET("/v1/topics/{topic}", { params: inPath({ topic }), signal }));
    }
}
