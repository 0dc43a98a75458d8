// The API of workflows, their triggers and their runs.
import { browserTimeZone } from "../ui/time-zones";
import { get, request, toQueryString, unlessMissing, type Page, type RequestOptions } from "./client";
import type { ChannelPreview } from "./templates";

/** The workflow name of topic notifications, which have no definition. */
export const TOPIC_WORKFLOW = "@topic";

/** A test trigger runs as `NAME@test`. Returns that NAME. */
export const testedWorkflow = (name: string): string | undefined => /^(.+)@test$/.exec(name)?.[1];

export type StepKind = "send" | "delay" | "batch" | "throttle" | "stop_if" | "branch" | "wait_for" | "fetch";

export interface Send {
  template: string;
  channels?: string[];
  class?: string;
  category?: string;
  app?: string;
  collapse?: string;
  version?: string;
  expires_at?: string;
}

export interface WaitFor {
  event?: string;
  condition?: string;
  timeout?: string;
  until?: string;
}

export interface Arm {
  if?: string;
  steps?: StepDefinition[];
}

export interface Delay {
  duration?: string;
  local_time?: string;
  until?: string;
  before?: string;
  after?: string;
  if_past?: string;
}

export interface Batch {
  window?: string;
  /** By the frequency that the recipient chose. */
  windows?: Record<string, string>;
  key?: string;
  max_items?: number;
  drop_if?: string;
  drop_muted?: boolean;
  rebatch?: boolean;
}

export interface StepDefinition {
  name: string;
  if?: string;
  send?: Send;
  delay?: string | Delay;
  batch?: Batch;
  throttle?: { window: string; key?: string; limit?: number; on_limit?: string };
  stop_if?: string;
  branch?: Arm[];
  wait_for?: WaitFor;
  fetch?: { endpoint?: string; url: string; method?: string; attempts?: number; timeout?: string; on_error?: string };
}

export interface Definition {
  description?: string;
  class?: string;
  category?: string;
  zone?: string;
  exit_on?: string[];
  keep_messages?: boolean;
  steps: StepDefinition[];
}

export interface Workflow {
  name: string;
  version: string;
  origin: string;
  definition: Definition;
  /** Unpublished templates, and invalid expressions that an earlier release accepted. */
  problems?: string[];
  updated_at?: string;
  updated_by?: string;
}

export interface DraftProblem {
  /** A JSON pointer into the definition. */
  field: string;
  message: string;
  code?: string;
}

export interface DraftSummary {
  name: string;
  updated_at: string;
  updated_by: string;
}

export interface Draft extends DraftSummary {
  /** Can be any JSON object: see `isDrawable`. */
  definition: Definition;
  revision: string;
  /** The live version that the draft started from. */
  based_on: string | null;
  problems: DraftProblem[];
  /** What is valid, but cannot work in this environment. */
  warnings?: DraftProblem[];
}

export interface Version {
  version: string;
  author: string;
  published_at: string;
  is_live: boolean;
}

/** Has a draft's `revision`, or the `version` to roll back to. */
export interface Publication {
  revision?: string;
  version?: string;
  /** The live version that the user saw, or null for none. */
  expected: string | null;
}

export interface PlayedMessage {
  at: string;
  recipient: string;
  step: string;
  template: string;
  count?: number;
  previews: ChannelPreview[];
}

export interface Played {
  start: string;
  messages: PlayedMessage[];
  runs: Pick<Run, "recipient" | "state" | "steps">[];
  problems: string[];
  notes: string[];
}

export interface StepCounts {
  name: string;
  /** Absent if the current version has no such step. */
  kind?: StepKind;
  waiting: number;
  failed: number;
  outcomes: Record<string, number>;
}

export interface Trigger {
  id: string;
  workflow: string;
  version: string;
  created_at: string;
  start_at?: string;
  state: string;
  requested_by: string;
  topics: string[];
  actor?: string;
  brand?: string;
  cancelled_at?: string;
  sequence?: number;
  /** A request with a higher sequence had already arrived, so the trigger started no runs. */
  superseded?: boolean;
  runs_total: number;
  /** Counts by state. */
  runs: Record<string, number>;
  runs_without_address: number;
  invalid_profiles?: Record<string, string>;
  skipped: {
    excluded: number;
    muted: number;
    other_region: number;
    invalid_recipients: number[];
    empty_topics: string[];
  };
}

export interface RunStep {
  name: string;
  kind: StepKind;
  outcome: string;
  at?: string;
  sentence: string;
  notification?: string;
  /** The event that a `wait_for` step names. */
  event?: string;
}

export interface Run {
  id: string;
  trigger: string;
  workflow: string;
  version: string;
  recipient: string;
  state: string;
  started_at: string;
  ended_at?: string;
  error?: { code: string; detail: string };
  redrives: number;
  merged_into?: string;
  /** The runs that take the items on to a second batch. */
  continued_in?: string[];
  items: string[];
  steps: RunStep[];
}

export interface UnreachedRun extends Run {
  unreached: { kind: "missed" | "unknown" | "pending" | "not_wanted"; reason: string };
}

/** Each trigger of a page costs one more request. */
const TRIGGERS_PER_PAGE = 10;

const pathOf = (name: string) => `/v1/workflows/${encodeURIComponent(name)}`;

/** Asks for the times in a run's sentences in the browser's time zone, like all other times on the screen. */
const runQuery = (cursor?: string) => toQueryString({ time_zone: browserTimeZone(), cursor });

export const listWorkflows = () => request<Page<Workflow> & { drafts: DraftSummary[] }>("GET", "/v1/workflows");

export const readWorkflow = (name: string, version?: string, options?: RequestOptions) =>
  unlessMissing(get<Workflow>(pathOf(name), { version }, options));

export const deleteWorkflow = (name: string, options: RequestOptions) => request<null>("DELETE", pathOf(name), options);

export const listVersions = async (name: string) =>
  (await unlessMissing(request<Page<Version>>("GET", `${pathOf(name)}/versions`)))?.data ?? [];

export const readDraft = (name: string, options?: RequestOptions) =>
  unlessMissing(request<Draft>("GET", `${pathOf(name)}/draft`, options));

/** `expected` is the revision that the user saw, or null for none. */
export const saveDraft = (
  name: string,
  body: { definition: Definition; expected: string | null; based_on?: string | null },
  options: RequestOptions,
) => request<Draft>("PUT", `${pathOf(name)}/draft`, { ...options, body });

export const deleteDraft = (name: string, expected: string, options: RequestOptions) =>
  unlessMissing(request<null>("DELETE", `${pathOf(name)}/draft?${new URLSearchParams({ expected })}`, options));

const action =
  <Result, Body = object>(route: string) =>
  (name: string, body: Body, options: RequestOptions) =>
    request<Result>("POST", `${pathOf(name)}/${route}`, { ...options, body });

export const publishWorkflow = action<Workflow, Publication>("publish");
export const playWorkflow = (name: string, body: object, options: RequestOptions) =>
  action<Played>(`play?${runQuery()}`)(name, body, options);
export const testWorkflow = action<{ id: string }>("test");
export const triggerWorkflow = action<{ id: string }>("trigger");
export const cancelRuns = action<{ triggers: number }>("cancel");
export const sendEvent = action<{ triggers: number }>("events");

export const countByStep = async (name: string) =>
  (await request<Page<StepCounts>>("GET", `${pathOf(name)}/steps`)).data;

export const readTrigger = (id: string) => unlessMissing(request<Trigger>("GET", `/v1/triggers/${id}`));

/** Reads a page of a workflow's triggers, and the status of each. */
export async function listTriggers(name: string, cursor?: string): Promise<Page<Trigger>> {
  const page = await get<Page<{ id: string }>>(`${pathOf(name)}/triggers`, { limit: TRIGGERS_PER_PAGE, cursor });
  const triggers = await Promise.all(page.data.map(({ id }) => readTrigger(id)));
  return { ...page, data: triggers.filter((trigger) => trigger !== undefined) };
}

export const readRun = (id: string) => unlessMissing(request<Run>("GET", `/v1/runs/${id}?${runQuery()}`));

export const listTriggerRuns = (id: string, cursor?: string) =>
  request<Page<Run>>("GET", `/v1/triggers/${id}/runs?${runQuery(cursor)}`);

export const listUnreachedRuns = (id: string, cursor?: string) =>
  request<Page<UnreachedRun>>("GET", `/v1/triggers/${id}/runs?reached=false&${runQuery(cursor)}`);

export const listFailedRuns = (cursor?: string) => request<Page<Run>>("GET", `/v1/failed-runs?${runQuery(cursor)}`);

/** The recipient's id may be an address, so it stays out of the URL. */
export const listRecipientRuns = (recipient: string, cursor?: string) =>
  request<Page<Run>>("POST", `/admin/api/recipient/runs?${runQuery(cursor)}`, { body: { recipient } });
