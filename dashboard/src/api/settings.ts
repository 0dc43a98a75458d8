// The settings that admins can change at run time.
import { get, request, type RequestOptions } from "./client";
import type { Narrowed, Schemas } from "./schema";

export type Section =
  "providers" | "channels" | "senders" | "environments" | "classes" | "caps" | "alerts.to" | "http" | "outbox";

export type Values = Record<string, unknown>;

/** One table of the configuration. Keys in nested tables are named with dots. */
export type Entry = Narrowed<Schemas["SettingView"], { section: Section }>;
export type DnsRecord = Schemas["DnsRecord"];
export type DnsRecordCheck = Schemas["DnsRecordCheck"];

export type FormField = Schemas["SettingField"] & {
  /** Replaces the label that is made from the key. */
  label?: string;
};

/** The keys of a section, or of one kind of provider. */
export type Form = Schemas["SettingForm"];
export type Settings = Narrowed<Schemas["SettingsView"], { data: Entry[] }>;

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

const pathOf = ({ section, name }: Entry): string => `/v1/settings/${section}/${encodeURIComponent(name)}`;

/** Fails with a 412 if the entry has changed since it was read. */
export const putEntry = (entry: Entry, body: Values, options: RequestOptions) =>
  request<Entry>("PUT", pathOf(entry), { ...options, body, revision: { etag: entry.etag ?? null } });

export const deleteEntry = (entry: Entry, options: RequestOptions) => request("DELETE", pathOf(entry), options);

export const checkProvider = (entry: Entry) =>
  request<Schemas["ProviderCheck"]>("POST", `${pathOf(entry)}/check`, { timeoutMs: CHECK_TIMEOUT_MS });

export const checkSender = (entry: Entry) =>
  request<Schemas["SenderCheck"]>("POST", `${pathOf(entry)}/check`, {
    timeoutMs: CHECK_TIMEOUT_MS,
  });

export const testAlert = (entry: Entry) =>
  request<Schemas["ProviderCheck"]>("POST", `${pathOf(entry)}/test`, { timeoutMs: CHECK_TIMEOUT_MS });

export const testProvider = (entry: Entry, to: Values, options: RequestOptions) =>
  request<Schemas["ProviderTestView"]>("POST", `${pathOf(entry)}/test`, { ...options, body: { to } });
