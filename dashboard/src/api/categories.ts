// The categories API.
import { get, listUpTo, request, unlessMissing, type RequestOptions } from "./client";
import type { Schemas } from "./schema";

export type CategoryValues = Schemas["NewCategory"];
export type Tracked = Schemas["Tracked"];
export type Category = Schemas["Category"];

interface Classes {
  classes: string[];
  required_classes: string[];
  /** What each class tracks. Those that can never be tracked are absent. */
  track: Record<string, Tracked[]>;
  /** The funnel's stages that the server does not measure, whatever is tracked. */
  unmeasured: string[];
  /** The channels with a provider that confirms delivery. */
  confirmed_channels: string[];
}

const pathOf = (name: string) => `/v1/categories/${encodeURIComponent(name)}`;

export const listCategories = () => listUpTo<Category>("/v1/categories", Infinity);

export const listClasses = () => get<Classes>("/admin/api/choices");

export const readCategory = (name: string, options: RequestOptions) =>
  unlessMissing(request<Category>("GET", pathOf(name), options));

export const saveCategory = (name: string, body: CategoryValues, options: RequestOptions) =>
  request<Category>("PUT", pathOf(name), { ...options, body });

export const deleteCategory = (name: string, options: RequestOptions) => request<null>("DELETE", pathOf(name), options);
