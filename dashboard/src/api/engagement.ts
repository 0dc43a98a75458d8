// How many messages of the selected tenant and environment reached each stage.
import { get } from "./client";
import type { Schemas } from "./schema";

export type Stage = keyof Schemas["EngagementSeries"];
/** Of the sent messages, `emails` went by email, and `readable` to an inbox or by push. */
export type Counts = Schemas["EngagementCounts"];
export type Grouping = "workflows" | "steps" | "templates";

export type Engagement = Schemas["Engagement"];

export interface EngagementFilter {
  workflow?: string;
  /** Needs `workflow`. */
  step?: string;
  template?: string;
}

export const readEngagement = (query: EngagementFilter & { range: string; broadcast?: string }) =>
  get<Engagement>("/v1/engagement", { ...query });
