// The required messages of the selected tenant and environment that were not sent or did not arrive.
import { get } from "./client";
import type { Schemas } from "./schema";

export type MissedGroup = Schemas["MissedGroup"];

/** The largest group is first. */
export const readMissed = (range: string) => get<Schemas["MissedMessages"]>("/v1/missed", { range });
