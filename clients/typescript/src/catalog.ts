// The methods of `Belfry` that define what messages refer to: brands, categories and the details of topics.

import type { components } from "../generated/schema.js";
import { type ActionOptions, type CallOptions, inPath, unwrap, withKey } from "./calls.js";
import { RecipientMethods } from "./recipients.js";

type Schemas = components["schemas"];
export type NewBrand = Schemas["NewBrand"];
export type NewCategory = Schemas["NewCategory"];
export type Category = Schemas["Category"];

export abstract class CatalogMethods extends RecipientMethods {
  /** Creates or replaces a brand. `workspace` and `defaults` stay as they are if omitted. */
  async putBrand(id: string, brand: NewBrand, options: ActionOptions = {}): Promise<Schemas["Brand"]> {
    return unwrap(await this.api.PUT("/v1/brands/{id}", { params: inPath({ id }), body: brand, ...withKey(options) }));
  }

  /** Creates or replaces a category. Its class cannot change. */
  async putCategory(name: string, category: NewCategory, options: ActionOptions = {}): Promise<Category> {
    return unwrap(await this.api.PUT("/v1/categories/{name}", { params: inPath({ name }), body: category, ...withKey(options) }));
  }

  async readCategory(name: string, { signal }: CallOptions = {}): Promise<Category> {
    return unwrap(await this.api.GET("/v1/categories/{name}", { params: inPath({ name }), signal }));
  }

  /** Deletes a category. Recipients' opt-outs are kept. */
  async deleteCategory(name: string, options: ActionOptions = {}): Promise<void> {
    unwrap(await this.api.DELETE("/v1/categories/{name}", { params: inPath({ name }), ...withKey(options) }));
  }

  /** All categories, by name. */
  async *categories({ signal }: CallOptions = {}): AsyncGenerator<Category> {
    yield* unwrap(await this.api.GET("/v1/categories", { signal })).data;
  }

  /** Replaces a topic's title and brand. Its subscribers are kept. */
  async putTopic(topic: string, details: Schemas["NewTopicDetails"], options: ActionOptions = {}): Promise<Schemas["Topic"]> {
    return unwrap(await this.api.PUT("/v1/topics/{topic}", { params: inPath({ topic }), body: details, ...withKey(options) }));
  }

  async readTopic(topic: string, { signal }: CallOptions = {}): Promise<Schemas["Topic"]> {
    return unwrap(await this.api.GET("/v1/topics/{topic}", { params: inPath({ topic }), signal }));
  }
}
