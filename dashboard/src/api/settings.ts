// The settings that admins can change at run time.
import { get, request, type RequestOptions } from "./client";

export type Section =
  "providers" | "channels" | "senders" | "environments" | "classes" | "caps" | "alerts.to" | "http" | "outbox";

export type Values = Record<string, unknown>;

/** One table of the configuration. Keys in nested tables are named with dots. */
export interface Entry {
  section: Section;
  name: string;
  /** What is in effect, without secrets. */
  values: Values;
  /** What a save replaces, without secrets. */
  stored: Values;
  /** The keys of the secrets that are set. */
  secrets: string[];
  /** Absent if nothing is stored. */
  etag?: string;
  /** The file or variable that sets the whole entry. */
  read_only?: string;
  /** The file or variable that sets each key. */
  read_only_keys: Record<string, string>;
  /** Why the stored entry is not in effect. */
  problem?: string;
  channel?: string;
  receipt_url?: string;
  /** What a page subscribes to a Web Push provider with. */
  vapid_public_key?: string;
  dns_records?: DnsRecord[];
}

export interface DnsRecord {
  purpose: string;
  type: string;
  name: string;
  value: string;
}

export interface DnsRecordCheck {
  purpose: string;
  name: string;
  status: "found" | "missing" | "different" | "unknown";
  detail: string;
  /** The TXT records that the name has now. */
  published: string[];
}

export interface FormField {
  key: string;
  /** Replaces the label that is made from the key. */
  label?: string;
  type: "text" | "multiline" | "secret" | "multiline_secret" | "number" | "boolean" | "list" | "json";
  /** In a nested table, only if that table is given. */
  required: boolean;
  description: string;
  example?: unknown;
}

/** The keys of a section, or of one kind of provider. */
export interface Form {
  section: Section;
  kind?: string;
  channel?: string;
  title: string;
  fields: FormField[];
}

export interface Settings {
  editable: boolean;
  data: Entry[];
  forms: Form[];
}

/** Longer than the server waits for a provider. */
const CHECK_TIMEOUT_MS = 35_000;

export const readSettings = () => get<Settings>("/v1/settings");

export const entriesOf = ({ data }: Settings, section: Section): Entry[] =>
  data.filter((entry) => entry.section === section);

/** An entry that is not set anywhere. */
export const emptyEntry = (section: Section, name = ""): Entry => ({
  section,
  name,
  values: {},
  stored: {},
  secrets: [],
  read_only_keys: {},
});

export const entryNamed = (settings: Settings, section: Section, name: string): Entry =>
  entriesOf(settings, section).find((entry) => entry.name === name) ?? emptyEntry(section, name);

export const listAt = ({ values }: Entry, key: string): string[] => (values[key] as string[] | undefined) ?? [];

export const publicUrl = (settings: Settings) =>
  entryNamed(settings, "http", "public_url").values.value as string | undefined;

/** Whether live messages for a channel without a provider go to the outbox. If not, they are refused. */
export const fallsBackToOutbox = (settings: Settings): boolean =>
  entryNamed(settings, "outbox", "fallback").values.value !== false;

const pathOf = ({ section, name }: Entry): string => `/v1/settings/${section}/${encodeURIComponent(name)}`;

/** Fails with a 412 if the entry has changed since it was read. */
export const putEntry = (entry: Entry, body: Values, options: RequestOptions) =>
  request<Entry>("PUT", pathOf(entry), { ...options, body, revision: { etag: entry.etag ?? null } });

export const deleteEntry = (entry: Entry, options: RequestOptions) => request("DELETE", pathOf(entry), options);

export const checkProvider = (entry: Entry) =>
  request<{ ok: boolean; detail: string }>("POST", `${pathOf(entry)}/check`, { timeoutMs: CHECK_TIMEOUT_MS });

export const checkSender = (entry: Entry) =>
  request<{ ok: boolean; records: DnsRecordCheck[] }>("POST", `${pathOf(entry)}/check`, {
    timeoutMs: CHECK_TIMEOUT_MS,
  });

export const testAlert = (entry: Entry) =>
  request<{ ok: boolean; detail: string }>("POST", `${pathOf(entry)}/test`, { timeoutMs: CHECK_TIMEOUT_MS });

export const testProvider = (entry: Entry, to: Values, options: RequestOptions) =>
  request<{ id: string }>("POST", `${pathOf(entry)}/test`, { ...options, body: { to } });
