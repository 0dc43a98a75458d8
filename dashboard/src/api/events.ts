// Event sources, their routes, and the events that became dead letters.
import { get, request, type Page } from "./client";
import type { Schemas } from "./schema";

export type EventRoute = Schemas["EventRoute"];
export type Source = Schemas["EventSource"];
export type EventMessage = Schemas["TestEvent"];
export type RouteTestReport = Schemas["RouteTestReport"];
export type DeadLetter = Schemas["DeadLetter"];

export const listSources = () => get<Page<Source>>("/v1/sources");

export const testEvent = (source: string, body: EventMessage) =>
  request<RouteTestReport>("POST", `/v1/sources/${encodeURIComponent(source)}/test`, { body });

/** The result has a `next_cursor` if there are too many dead events to look through at once. */
export const findDeadEvents = (eventId: string, cursor?: string) =>
  request<Page<DeadLetter>>("POST", "/v1/dead-letters/search", { body: { event_id: eventId, cursor } });
