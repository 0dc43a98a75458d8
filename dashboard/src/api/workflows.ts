// The API of workflows, their triggers and their runs.
import { request, unlessMissing, type Page } from "./client";

/** The workflow name of topic notifications, which have no definition. */
export const TOPIC_WORKFLOW = "@topic";

export type StepKind = "send" | "delay" | "batch" | "throttle" | "stop_if";

export interface Delay {
  duration?: string;
  local_time?: string;
  until?: string;
  before?: string;
  after?: string;
}

export interface Batch {
  window?: string;
  /** By the frequency that the recipient chose. */
  windows?: Record<string, string>;
  key?: string;
  max_items?: number;
  drop_if?: string;
  drop_muted?: boolean;
}

export interface StepDefinition {
  name: string;
  if?: string;
  send?: { template: string; channels?: string[]; class?: string; category?: string };
  delay?: string | Delay;
  batch?: Batch;
  throttle?: { window: string; key?: string; limit?: number };
  stop_if?: string;
}

export interface Workflow {
  name: string;
  version: string;
  origin: string;
  definition: { description?: string; class?: string; category?: string; zone?: string; steps: StepDefinition[] };
  /** Invalid expressions that an earlier release accepted. */
  problems?: string[];
  updated_at?: string;
  updated_by?: string;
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
  state: string;
  requested_by: string;
  topics: string[];
  actor?: string;
  brand?: string;
  cancelled_at?: string;
  runs_total: number;
  /** Counts by state. */
  runs: Record<string, number>;
  runs_without_address: number;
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

/** Each trigger of a page costs one more request. */
const TRIGGERS_PER_PAGE = 10;

const pathOf = (name: string) => `/v1/workflows/${encodeURIComponent(name)}`;

/** Asks for the times in a run's sentences in the browser's time zone, like all other times on the screen. */
function runQuery(cursor?: string): URLSearchParams {
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  const isNamed = Intl.supportedValuesOf("timeZone").includes(timeZone);
  return new URLSearchParams({ ...(isNamed && { time_zone: timeZone }), ...(cursor && { cursor }) });
}

export const listWorkflows = () => request<Page<Workflow>>("GET", "/v1/workflows");

export const readWorkflow = (name: string) => unlessMissing(request<Workflow>("GET", pathOf(name)));

export const countByStep = async (name: string) =>
  (await request<Page<StepCounts>>("GET", `${pathOf(name)}/steps`)).data;

export const readTrigger = (id: string) => unlessMissing(request<Trigger>("GET", `/v1/triggers/${id}`));

/** Reads a page of a workflow's triggers, and the status of each. */
export async function listTriggers(name: string, cursor?: string): Promise<Page<Trigger>> {
  const query = new URLSearchParams({ limit: String(TRIGGERS_PER_PAGE), ...(cursor && { cursor }) });
  const page = await request<Page<{ id: string }>>("GET", `${pathOf(name)}/triggers?${query}`);
  const triggers = await Promise.all(page.data.map(({ id }) => readTrigger(id)));
  return { ...page, data: triggers.filter((trigger) => trigger !== undefined) };
}

export const readRun = (id: string) => unlessMissing(request<Run>("GET", `/v1/runs/${id}?${runQuery()}`));

export const listTriggerRuns = (id: string, cursor?: string) =>
  request<Page<Run>>("GET", `/v1/triggers/${id}/runs?${runQuery(cursor)}`);

export const listFailedRuns = (cursor?: string) => request<Page<Run>>("GET", `/v1/failed-runs?${runQuery(cursor)}`);

/** The recipient's id may be an address, so it stays out of the URL. */
export const listRecipientRuns = (recipient: string, cursor?: string) =>
  request<Page<Run>>("POST", `/admin/api/recipient/runs?${runQuery(cursor)}`, { body: { recipient } });
