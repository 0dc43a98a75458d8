// The templates API.
import { listUpTo, request, unlessMissing, type RequestOptions } from "./client";
import type { Narrowed, Schemas } from "./schema";

/** File contents by path. Files under `attachments/` are base64. */
export type Files = Record<string, string>;
export type Origin = "stored" | "folder" | "override" | "built-in";

/** Where the version that is sent now comes from, and what applies while no version is published. */
type Origins = Partial<Record<"origin" | "base_origin", Origin>>;

export type TemplateSummary = Narrowed<Schemas["TemplateSummary"], Origins>;
export type Template = Narrowed<Omit<Schemas["TemplateDetail"], "lint">, Origins> & Linted;
export type TemplateHistory = Schemas["TemplateHistory"];

/** An error or a lint finding. `file` is empty and `line` is 0 if they are unknown. */
export type Finding = Narrowed<Omit<Schemas["LintFinding"], "rule">, { level: "info" | "warning" | "error" }> & {
  column?: number;
};

type Linted = { lint: Finding[] };

export type Place = Pick<Finding, "file" | "line" | "column">;

/** A folder or built-in template. */
export interface FolderTemplate {
  name: string;
  description: string;
  /** The default locale. */
  locale: string;
  lint: Finding[];
}

export type Mailbox = Schemas["Mailbox"];

export type Email = Extract<Message, { kind: "email" }>;

export interface WhatsAppPayload {
  text?: string;
  template?: string;
  language?: string;
  content_sid?: string;
  parameters?: string[] | Record<string, string>;
  code?: string;
}

export type Message = Schemas["Message"];
export type ChannelPreview = Schemas["PreviewedMessage"];
export type Preview = Omit<Schemas["TemplatePreview"], "lint"> & Linted;

/** Who a preview is for, and who caused it. The server validates the values. */
export type SamplePeople = Pick<PreviewRequest, "recipient" | "actor" | "actors">;

export type PreviewRequest = Schemas["NewTemplatePreview"];
export type Publication = Schemas["NewPublication"] & { expected: string | null };
export type PublicationFindings = Omit<Schemas["PublishedTemplate"], "lint"> & Partial<Linted>;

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

export const saveTemplate = (name: string, body: Required<Schemas["NewTemplate"]>, options: RequestOptions) =>
  request<Schemas["SavedTemplate"]>("PUT", pathOf(name), { ...options, body });

export const publishTemplate = (name: string, body: Publication, options: RequestOptions) =>
  request<PublicationFindings>("POST", `${pathOf(name)}/publish`, { ...options, body });

export const unpublishTemplate = (name: string, options: RequestOptions) =>
  request<null>("DELETE", pathOf(name), options);

export const purgeTemplate = (name: string, options: RequestOptions) =>
  request<null>("DELETE", `${pathOf(name)}?purge=true`, options);

export const previewTemplate = (name: string, body: PreviewRequest, options?: RequestOptions) =>
  request<Preview>("POST", `${pathOf(name)}/preview`, { ...options, body });

export const sendTestEmail = (
  name: string,
  body: PreviewRequest & Pick<Schemas["NewTemplateTest"], "to">,
  options: RequestOptions,
) => request<Schemas["TemplateTest"]>("POST", `${pathOf(name)}/test`, { ...options, body });
