// The broadcasts API.
import type { RenderedMessage } from "../ui/MessageView.svelte";
import { fileUpload, get, request, toQueryString, UPLOAD_TIMEOUT_MS, type RequestOptions } from "./client";

export interface RowProblem {
  line: number;
  /** A column, or a JSON pointer into the row's request. */
  field?: string;
  detail: string;
}

export interface BroadcastProgress {
  /** The rows that were processed. Each is also in `accepted`, `repeats`, `differing` or `refused`. */
  walked: number;
  left: number;
  accepted: number;
  /** `scheduled` and `suppressed` are part of `accepted`. */
  scheduled: number;
  suppressed: number;
  repeats: number;
  differing: number;
  refused: number;
}

export interface BroadcastPlan {
  canary?: number;
  rate?: { rows: number; per?: string };
  starts_at?: string;
  local_time?: { at: string; zone: string };
}

export interface Broadcast extends BroadcastPlan {
  id: string;
  name: string;
  class: string;
  state: "draft" | "ready" | "running" | "paused" | "done" | "aborted";
  why?: "asked" | "canary" | "cancelled" | "rows_lost" | "restored" | "left_alone" | "late";
  /** How far a selection of stored recipients has come. */
  selecting?: { checked: number; selected: number };
  /** What the upload reported, until the start. */
  audience?: AudienceNotes;
  /** Absent before the upload, and after the broadcast has ended. */
  rows?: number;
  bad_rows?: number;
  bad?: RowProblem[];
  refused?: RowProblem[];
  progress: BroadcastProgress;
  by: string;
  created_at: string;
  ended_at?: string;
  estimated_end?: string;
  /** The provider whose rate limit holds back the remaining rows. */
  rate_limited_by?: string;
}

export interface NewBroadcast extends BroadcastPlan {
  name: string;
  notification: Record<string, unknown>;
}

export interface AudienceColumn {
  name: string;
  /** `id`, or the member of `to` that the column fills. */
  field?: string;
  variable?: string;
}

export interface Upload extends AudienceNotes {
  broadcast: Broadcast;
  columns?: AudienceColumn[];
}

export type ConsentEffect = "send" | "skip";

/** One value of a column that looks like consent. */
export interface ConsentValue {
  column: string;
  value: string;
  /** Identifies the column and the value in an answer. */
  key: string;
  /** The first row that has it. */
  line: number;
  rows: number;
  meaning: "subscribed" | "neutral" | "unsubscribed" | "bounced" | "complained" | "unknown";
  effect: ConsentEffect;
  /** Whether the user should be asked about it. */
  undecided: boolean;
}

/** Selects stored recipients: all of them if it is empty. */
export interface AudienceRule {
  topic?: string;
  if?: string;
  attributes?: Record<string, string>;
}

export interface SamplePerson {
  recipient: string;
  name: string | null;
  email: string | null;
  phone: string | null;
  /** Those that the rule reads. */
  attributes: { name: string; value: string | null; hidden: boolean }[];
}

export type RowOption = "hidden_rows" | "conflicting_rows" | "duplicate_rows";

export interface AudienceNotes {
  consent?: ConsentValue[];
  recipients?: AudienceRule;
  perhaps?: { column: string; meant: string }[];
  /** Those about the rule have the line 0. `option` is the one that would decide about the rows. */
  warnings?: { column?: string; detail: string; line: number; rows: number; option?: RowOption }[];
  damage?: RowProblem;
}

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

export interface DryRun extends Record<(typeof PREVIEW_COUNTS)[number], number> {
  problems: RowProblem[];
  sendable_ids?: string[];
  sendable_hashes?: string[];
  missing_variables?: string[];
  missing_unsubscribe?: boolean;
  unreachable_links?: boolean;
  ids_are_recipients?: boolean;
  sms_segments?: number;
  gap_rows?: RowProblem[];
  /** How long the checked rows take to send, if a rate applies. */
  duration_ms?: number;
  rate_limited_by?: string;
  /** `duration_ms` is for the checked rows, on one node, if a call takes 100 ms. */
  connection_limit?: { provider: string; concurrent_calls: number; duration_ms: number };
  expiry_ms?: number;
  /** The time from the start to the message's `expires_at`. */
  deadline_ms?: number;
  next_cursor?: string;
}

export const RESULT_COUNTS = ["sent", "waiting", "missed", "unknown", "not_wanted"] as const;

export interface BroadcastResults extends Record<(typeof RESULT_COUNTS)[number], number> {
  group: string;
  category?: string;
  /** The whole broadcast, if the other counts are only a part of it. */
  totals?: { sent: number };
  next_cursor?: string;
}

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

export const listBroadcasts = async () => (await get<{ data: Broadcast[] }>("/v1/broadcasts")).data;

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
