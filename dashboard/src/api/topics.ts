// Topics and their subscribers.
import { request, type Page } from "./client";
import type { RecipientRow } from "./recipients";

export interface Topic {
  name: string;
  title?: string;
  brand?: string;
  /** Includes those who have muted the topic. */
  subscribers: number;
}

export const listSubscribers = (topic: string, cursor?: string): Promise<Page<RecipientRow>> =>
  request("POST", "/admin/api/subscribers", { body: { topic, cursor } });
