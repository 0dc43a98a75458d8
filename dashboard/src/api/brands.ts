// The brands API.
import { listUpTo, request, unlessMissing, type RequestOptions } from "./client";
import type { Schemas } from "./schema";

/** The id of the brand that applies to requests that name none. */
export const DEFAULT_BRAND = "default";

/** What applies in a workspace to those who have not chosen for themselves. */
export type WorkspaceDefaults = Schemas["WorkspaceDefaults"];
export type BrandValues = Schemas["NewBrand"];
export type Brand = Schemas["Brand"];

const pathOf = (id: string) => `/v1/brands/${encodeURIComponent(id)}`;

export const listBrands = (limit: number) => listUpTo<Brand>("/v1/brands", limit);

export const readBrand = (id: string, options?: RequestOptions) =>
  unlessMissing(request<Brand>("GET", pathOf(id), options));

export const saveBrand = (id: string, body: BrandValues, options: RequestOptions) =>
  request<Brand>("PUT", pathOf(id), { ...options, body });

export const deleteBrand = (id: string, options: RequestOptions) => request<null>("DELETE", pathOf(id), options);

export type SlackConnection = Schemas["SlackConnection"];

const slackPathOf = (id: string) => `${pathOf(id)}/connections/slack`;

export const readSlackConnection = (id: string) => unlessMissing(request<SlackConnection>("GET", slackPathOf(id)));

export const connectSlack = (id: string, token: string, options: RequestOptions) =>
  request<SlackConnection>("PUT", slackPathOf(id), { ...options, body: { token } });

export const disconnectSlack = (id: string, options: RequestOptions) =>
  request<null>("DELETE", slackPathOf(id), options);
