// The broadcasts API.
import type { RenderedMessage } from "../ui/MessageView.svelte";
import { fileUpload, get, request, toQueryString, UPLOAD_TIMEOUT_MS, type Page, type RequestOptions } from "./client";
import type { Narrowed, Schemas } from "./schema";

export type RowProblem = Schemas["RowProblem"];

export type BroadcastPlan = Pick<NewBroadcast, "canary" | "rate" | "starts_at" | "local_time">;

export type Broadcast = Omit<Schemas["Broadcast"], "audience"> & { audience?: AudienceNotes };
export type NewBroadcast = Schemas["NewBroadcast"];
export type AudienceColumn = Schemas["AudienceColumn"];

export type Upload = Omit<Schemas["AudienceTaken"], "broadcast" | "consent"> & {
  broadcast: Broadcast;
  consent?: ConsentValue[];
};

export type ConsentEffect = "send" | "skip";

/** One value of a column that looks like consent. */
export type ConsentValue = Narrowed<Schemas["ConsentValue"], { effect: ConsentEffect }>;

/** Selects stored recipients: all of them if it is empty. */
export type AudienceRule = Schemas["AudienceRule"];

export interface SamplePerson {
  recipient: string;
  name: string | null;
  email: string | null;
  phone: string | null;
  /** Those that the rule reads. */
  attributes: { name: string; value: string | null; hidden: boolean }[];
}

export type RowOption = "hidden_rows" | "conflicting_rows" | "duplicate_rows";

export type AudienceNotes = Partial<Narrowed<Schemas["AudienceNotes"], { consent?: ConsentValue[] }>>;

/** How to read a file. Empty values are left out. */
export type FileOptions = Record<
  "map" | "encoding" | "sheet" | "country" | "decimal" | "date_order" | "consent" | RowOption,
  string
>;

export const PREVIEW_COUNTS = [
  "rows",
  "sendable",
  "repeats",
  "conflicting",
  "no_address",
  "refused",
  "suppressed",
  "quiet",
  "capped",
  "scheduled",
  "gaps",
] as const;

export type DryRun = Schemas["BroadcastPreview"];

export const RESULT_COUNTS = ["sent", "waiting", "missed", "unknown", "not_wanted"] as const;

export type BroadcastResults = Schemas["BroadcastResults"];

export interface SampleRow {
  /** `null` once the audience has been deleted. */
  line: number | null;
  channel: string;
  address: string;
  message: RenderedMessage;
}

export interface Samples {
  data: SampleRow[];
  /** Whether names, addresses and other personal values were masked before rendering. */
  masked?: boolean;
}

export interface BroadcastSetup {
  /** `null` if it is no longer stored. */
  request: NewBroadcast | null;
  /** `null` for a file, and 30 days after the audience was selected. */
  recipients: AudienceRule | null;
}

const pathOf = (id: string) => `/v1/broadcasts/${encodeURIComponent(id)}`;

export const listBroadcasts = async () => (await get<Page<Broadcast>>("/v1/broadcasts")).data;

export const readBroadcast = (id: string) => get<Broadcast>(pathOf(id));

export const readResults = (id: string, cursor?: string) => get<BroadcastResults>(`${pathOf(id)}/results`, { cursor });

export const createBroadcast = (body: NewBroadcast, options: RequestOptions) =>
  request<Broadcast>("POST", "/v1/broadcasts", { ...options, body });

export const controlBroadcast = (
  id: string,
  command: "start" | "pause" | "resume" | "abort",
  options: RequestOptions,
) => request<Broadcast>("POST", `${pathOf(id)}/${command}`, options);

export const selectRecipients = (id: string, recipients: AudienceRule, options: RequestOptions) =>
  request<Upload>("PUT", `${pathOf(id)}/audience`, {
    ...options,
    body: { recipients },
    timeoutMs: UPLOAD_TIMEOUT_MS,
  });

export const uploadAudience = (id: string, file: File, query: FileOptions, options: RequestOptions) =>
  request<Upload>("PUT", `${pathOf(id)}/audience?${toQueryString(query)}`, { ...options, ...fileUpload(file) });

export const previewBroadcast = (id: string, cursor: string | undefined, options: RequestOptions) =>
  request<DryRun>("POST", `${pathOf(id)}/preview`, { ...options, body: { cursor, ids: true } });

const adminPathOf = (id: string) => `/admin/api/broadcasts/${encodeURIComponent(id)}`;

export const listSamplePeople = async (id: string) =>
  (await get<{ data: SamplePerson[] }>(`${adminPathOf(id)}/people`)).data;

export const renderSample = (id: string, options: RequestOptions) =>
  request<Samples>("POST", `${adminPathOf(id)}/sample`, options);

export const renderMaskedSample = (id: string) => get<Samples>(`${adminPathOf(id)}/message`);

export const readSetup = (id: string) => get<BroadcastSetup>(`${adminPathOf(id)}/setup`);

export const rescheduleBroadcast = (id: string, starts_at: string, options: RequestOptions) =>
  request("POST", `${adminPathOf(id)}/time`, { ...options, body: { starts_at } });
