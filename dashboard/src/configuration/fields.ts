// How the fields of a settings form are named, arranged, shown as text and read back.
import type { FieldError } from "../api/errors";
import type { FormField } from "../api/settings";
import { capitalize } from "../ui/format";

/** Keys whose words would not explain them. */
const LABELS = new Map([
  ["allow", "Allowed addresses"],
  ["auth", "Authentication"],
  ["ca", "CA certificates"],
  ["dedup_window", "Deduplication window"],
  ["helo", "EHLO name"],
  ["oauth2", "OAuth 2"],
  ["on_address_change", "If the address changes"],
  ["on_limit", "At the limit"],
  ["sms", "SMS senders"],
]);
const ACRONYMS = /\b(api|dkim|id|imap|sid|url|vapid)\b/g;

/** The label of a dotted key's last part. */
export function labelOf(key: string): string {
  const name = key.slice(key.lastIndexOf(".") + 1);
  return LABELS.get(name) ?? capitalize(name.replaceAll("_", " ").replace(ACRONYMS, (word) => word.toUpperCase()));
}

/** The label of a dotted key with the tables around it. */
export const fullLabelOf = (key: string): string => key.split(".").map(labelOf).join(": ");

/** The dotted key of the table that holds `key`, or "" at the top. */
export const tableOf = (key: string): string => key.slice(0, Math.max(key.lastIndexOf("."), 0));

export const isSecret = ({ type }: FormField): boolean => type.endsWith("secret");

/** The description without Markdown or the manual's file names, and with labels in place of the keys of `fields`. */
export const hintOf = ({ description }: FormField, fields: FormField[]): string =>
  description
    .replace(/ \(docs\/[^)]*\)/g, "")
    .replace(/`([^`]*)`/g, (_, code: string) =>
      fields.some(({ key }) => key === code) ? `“${fullLabelOf(code)}”` : code,
    );

/** What it takes to get started: the required keys, the secrets, and the keys before a secret, which say whose it is. */
export function essentialKeys(fields: FormField[]): string[] {
  // Without a secret at the top, the credentials have a table of their own.
  const secretTables = fields.filter(isSecret).map(({ key }) => tableOf(key));
  const tables = ["", secretTables.includes("") ? "" : secretTables.find((table) => !table.includes("."))];
  const candidates = fields.filter(({ key }) => tables.includes(tableOf(key)));
  const lastSecret = candidates.findLastIndex((field) => isSecret(field) && !tableOf(field.key));
  return candidates
    .filter((field, index) => field.required || isSecret(field) || index < lastSecret)
    .map(({ key }) => key);
}

/** The fields by table, with those at the top first. */
export const byTable = (fields: FormField[]): [string, FormField[]][] =>
  [...new Set(["", ...fields.map(({ key }) => tableOf(key))])].map((table) => [
    table,
    fields.filter(({ key }) => tableOf(key) === table),
  ]);

export function toText({ type }: FormField, value: unknown): string {
  if (value === undefined || value === null) return "";
  if (type === "list" && Array.isArray(value)) return value.join(", ");
  return typeof value === "string" && type !== "json" ? value : JSON.stringify(value);
}

/** Also reads quoted items and a list in brackets, which is how hints, error messages and the manual write them. */
function readList(text: string): string[] {
  const items = /^\[\s*((?:".*)?)\]$/s.exec(text)?.[1] ?? text;
  return items
    .split(/[,\n]/)
    .map((item) => item.trim().replace(/^"|"$/g, ""))
    .filter(Boolean);
}

/** Empty text leaves the key unset. Throws an error for the user if the text is not of the field's type. */
export function fromText(field: FormField, text: string): unknown {
  // A password may start or end with a space.
  if (isSecret(field)) return text || undefined;
  const trimmed = text.trim();
  if (!trimmed) return undefined;
  switch (field.type) {
    case "list":
      return readList(trimmed);
    case "boolean":
      return trimmed === "true";
    case "number":
      if (!Number.isFinite(Number(trimmed))) throw new Error("must be a number");
      return Number(trimmed);
    case "json":
      try {
        return JSON.parse(trimmed);
      } catch {
        throw new Error("must be valid JSON");
      }
    default:
      return trimmed;
  }
}

export const pointerOf = (key: string): string => `/${key.replaceAll(".", "/")}`;

/** An error that no field shows, as a sentence. */
export function describeError({ pointer, detail }: FieldError): string {
  if (pointer) return `${fullLabelOf(pointer.slice(1).replaceAll("/", "."))} ${detail}.`;
  return /^(is|has|must) /.test(detail) ? `It ${detail}.` : `${detail}.`;
}
