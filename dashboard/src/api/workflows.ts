// The API of workflows, their triggers and their runs.
import { browserTimeZone } from "../ui/time-zones";
import { get, request, toQueryString, unlessMissing, type Page, type RequestOptions } from "./client";
import type { Narrowed, Schemas } from "./schema";

/** The workflow name of topic notifications, which have no definition. */
export const TOPIC_WORKFLOW = "@topic";

/** A test trigger runs as `NAME@test`. Returns that NAME. */
export const testedWorkflow = (name: string): string | undefined => /^(.+)@test$/.exec(name)?.[1];

export type StepKind = Exclude<keyof Schemas["WorkflowStep"], "name" | "if">;
export type Send = Schemas["WorkflowSend"];
export type WaitFor = Schemas["WorkflowWait"];
/** An arm of a draft may have no `steps` yet. */
export type Arm = Omit<Schemas["WorkflowArm"], "steps"> & { steps?: StepDefinition[] };
export type Delay = Schemas["WorkflowDelayFields"];
export type Batch = Schemas["WorkflowBatch"];

export type StepDefinition = Omit<Schemas["WorkflowStep"], "branch"> & { branch?: Arm[] };
export type Definition = Omit<Schemas["WorkflowDefinition"], "steps"> & { steps: StepDefinition[] };
export type Workflow = Schemas["WorkflowView"];
export type DraftProblem = Schemas["WorkflowDraftProblem"];
export type DraftSummary = Schemas["WorkflowDraftSummary"];

export type Draft = Omit<Schemas["WorkflowDraft"], "definition"> & {
  /** Can be any JSON object: see `isDrawable`. */
  definition: Definition;
};

export type Version = Schemas["WorkflowVersionInfo"];

/** Has a draft's `revision`, or the `version` to roll back to. */
export type Publication = Schemas["NewWorkflowPublication"] & { expected: string | null };
export type PlayedMessage = Schemas["WorkflowPlayMessage"];
export type Played = Narrowed<Schemas["WorkflowPlay"], { runs: Pick<Run, "recipient" | "state" | "steps">[] }>;
export type StepCounts = Schemas["StepCounts"];
export type Trigger = Schemas["Trigger"];
export type RunStep = Narrowed<Schemas["RunStep"], { kind: StepKind }>;
export type Run = Narrowed<Schemas["WorkflowRun"], { steps: RunStep[] }>;

export type UnreachedRun = Run & {
  unreached: Narrowed<Schemas["Unreached"], { kind: "missed" | "unknown" | "pending" | "not_wanted" }>;
};

/** Each trigger of a page costs one more request. */
const TRIGGERS_PER_PAGE = 10;

const pathOf = (name: string) => `/v1/workflows/${encodeURIComponent(name)}`;

/** Asks for the times in a run's sentences in the browser's time zone, like all other times on the screen. */
const runQuery = (cursor?: string) => toQueryString({ time_zone: browserTimeZone(), cursor });

export const listWorkflows = () => request<Schemas["WorkflowList"]>("GET", "/v1/workflows");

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
  body: Schemas["NewWorkflowDraft"] & { expected: string | null },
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
export const testWorkflow = action<Schemas["WorkflowTest"]>("test");
export const triggerWorkflow = action<Schemas["TriggerReceipt"]>("trigger");
export const cancelRuns = action<Schemas["WorkflowCancellation"]>("cancel");
export const sendEvent = action<Schemas["WorkflowEventReceipt"]>("events");

export const countByStep = async (name: string) =>
  (await request<Page<StepCounts>>("GET", `${pathOf(name)}/steps`)).data;

export const readTrigger = (id: string) => unlessMissing(request<Trigger>("GET", `/v1/triggers/${id}`));

/** Reads a page of a workflow's triggers, and the status of each. */
export async function listTriggers(name: string, cursor?: string): Promise<Page<Trigger>> {
  const page = await get<Schemas["TriggerList"]>(`${pathOf(name)}/triggers`, { limit: TRIGGERS_PER_PAGE, cursor });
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
