// Copies what is published in one environment to another.
import { request, type RequestOptions } from "./client";
import type { Schemas } from "./schema";

export type PromotionRequest = Schemas["NewPromotion"];
export type PromotedItem = Schemas["PromotionItem"];
export type Change = Schemas["PromotionChange"];
export type Promotion = Schemas["Promotion"];

export const previewPromotion = (body: PromotionRequest) =>
  request<Promotion>("POST", "/v1/promotions/preview", { body });

export const promote = (body: PromotionRequest & { expected: string }, options: RequestOptions) =>
  request<Promotion>("POST", "/v1/promotions", { ...options, body });
