// Topics and their subscribers.
import { request, type Page } from "./client";
import type { RecipientRow } from "./recipients";
import type { Schemas } from "./schema";

export type Topic = Schemas["Topic"];

export const listSubscribers = (topic: string, cursor?: string): Promise<Page<RecipientRow>> =>
  request("POST", "/admin/api/subscribers", { body: { topic, cursor } });
