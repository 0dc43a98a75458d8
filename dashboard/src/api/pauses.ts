// Pauses, and what they hold.
import { get, request, type RequestOptions } from "./client";
import type { Schemas } from "./schema";

export type PauseKind = Schemas["PausedWhat"];
export type NewPause = Schemas["NewPause"];
export type Pause = Schemas["Pause"];
export type ActivePause = Schemas["HoldingPause"] & { unsent_rows: number };

/** What a pause would hold. `total` is `held` plus `unsent_rows`. */
export interface Impact {
  held: number;
  at_least: boolean;
  unsent_rows: number;
  total: number;
  broadcasts: { id: string; name: string; unsent_rows: number }[];
  names: Record<string, string>;
}

export const listPauses = () => get<{ data: ActivePause[]; names: Record<string, string> }>("/admin/api/pauses");

export const measureImpact = (body: NewPause) => request<Impact>("POST", "/admin/api/would-hold", { body });

export const createPause = (body: NewPause, options: RequestOptions) =>
  request<Pause>("POST", "/v1/pauses", { ...options, body });

export const liftPause = (id: string, options: RequestOptions) => request("DELETE", `/v1/pauses/${id}`, options);
