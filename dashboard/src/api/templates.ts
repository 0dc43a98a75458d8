// The templates API.
import type { BrandValues } from "./brands";
import { listUpTo, request, unlessMissing, type RequestOptions } from "./client";

/** File contents by path. Files under `attachments/` are base64. */
export type Files = Record<string, string>;
export type Origin = "stored" | "folder" | "override" | "built-in";

export interface TemplateSummary {
  name: string;
  /** Where the version that is sent now comes from. Absent if there are only drafts. */
  origin?: Origin;
  /** What applies while no version is published. */
  base_origin?: Origin;
  description: string;
  channels: string[];
  live?: string;
  latest?: string;
  updated_at?: string;
  updated_by?: string;
}

export interface Template extends TemplateSummary {
  version: string;
  files: Files;
  /** The default locale is first. */
  locales: string[];
  lint: Finding[];
}

export interface TemplateHistory {
  data: { version: string; author: string; created_at: string; is_live: boolean }[];
  /** An entry without a version records that the template was unpublished. */
  publications: { version?: string; author: string; at: string }[];
}

/** An error or a lint finding. `file` is empty and `line` is 0 if they are unknown. */
export interface Finding {
  level: "info" | "warning" | "error";
  file: string;
  line: number;
  column?: number;
  message: string;
  missing_variable?: string;
}

export type Place = Pick<Finding, "file" | "line" | "column">;

/** A folder or built-in template. */
export interface FolderTemplate {
  name: string;
  description: string;
  /** The default locale. */
  locale: string;
  lint: Finding[];
}

export interface Mailbox {
  name?: string;
  email: string;
}

export interface Email {
  kind: "email";
  from?: Mailbox;
  reply_to: Mailbox[];
  subject: string;
  text: string;
  html?: string;
  attachments: { filename: string; content_type: string; base64: string; cid?: string }[];
}

export interface WhatsAppPayload {
  text?: string;
  template?: string;
  language?: string;
  content_sid?: string;
  parameters?: string[] | Record<string, string>;
  code?: string;
}

export type Message =
  | Email
  | { kind: "sms" | "chat"; text: string; from?: string; blocks?: string }
  | { kind: "push" | "inbox" | "whatsapp"; payload: string }
  | { kind: "webhook"; body: string };

export interface ChannelPreview {
  channel: string;
  message?: Message;
  segments?: number;
  error?: { message: string; file: string; line: number; missing_variable?: string };
}

export interface Preview {
  locale: string;
  locales: string[];
  messages: ChannelPreview[];
  lint: Finding[];
}

/** Who a preview is for, and who caused it. The server validates the values. */
export type SamplePeople = Partial<Record<"recipient" | "actor" | "actors", unknown>>;

export interface PreviewRequest extends SamplePeople {
  /** Defaults to the version that is sent now. */
  files?: Files;
  locale?: string;
  /** A stored brand's id, or unsaved values. */
  brand?: string | BrandValues;
}

export interface Publication {
  version: string;
  /** The live version that the user saw, or null for none. */
  expected: string | null;
  dry_run?: boolean;
}

export type PublicationFindings = { warnings: { message: string }[]; lint?: Finding[] };

const pathOf = (name: string) => `/v1/templates/${encodeURIComponent(name)}`;

export const listTemplates = (limit: number) => listUpTo<TemplateSummary>("/v1/templates", limit);

export const listFolderTemplates = () => request<FolderTemplate[]>("GET", "/admin/api/templates");

/** `version` is an id, `live`, `latest` or `base`. */
export const readTemplate = (name: string, version: string, options?: RequestOptions) =>
  unlessMissing(request<Template>("GET", `${pathOf(name)}?version=${encodeURIComponent(version)}`, options));

export const readHistory = (name: string, options?: RequestOptions) =>
  unlessMissing(request<TemplateHistory>("GET", `${pathOf(name)}/versions`, options));

/** False after a rollback: the newest version then differs from the live one, but nobody waits to publish it. */
export async function hasDraft({ name, latest, live }: TemplateSummary): Promise<boolean> {
  if (!latest || latest === live) return false;
  return !(await readHistory(name))?.publications.some(({ version }) => version === latest);
}

export const saveTemplate = (name: string, body: { files: Files; expected: string | null }, options: RequestOptions) =>
  request<{ version: string }>("PUT", pathOf(name), { ...options, body });

export const publishTemplate = (name: string, body: Publication, options: RequestOptions) =>
  request<PublicationFindings>("POST", `${pathOf(name)}/publish`, { ...options, body });

export const unpublishTemplate = (name: string, options: RequestOptions) =>
  request<null>("DELETE", pathOf(name), options);

export const purgeTemplate = (name: string, options: RequestOptions) =>
  request<null>("DELETE", `${pathOf(name)}?purge=true`, options);

export const previewTemplate = (name: string, body: PreviewRequest, options?: RequestOptions) =>
  request<Preview>("POST", `${pathOf(name)}/preview`, { ...options, body });

export const sendTestEmail = (name: string, body: PreviewRequest & { to?: string }, options: RequestOptions) =>
  request<{ id: string }>("POST", `${pathOf(name)}/test`, { ...options, body });
