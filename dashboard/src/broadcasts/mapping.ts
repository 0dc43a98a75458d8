// The column mapping of an audience file, as the user edits it.
import type { AudienceColumn, ConsentEffect } from "../api/broadcasts";

export const FIELDS = [
  { value: "email", label: "Email address" },
  { value: "phone", label: "Phone number" },
  { value: "recipient", label: "Stored recipient ID" },
  { value: "id", label: "Row ID (not a recipient)" },
  { value: "locale", label: "Language" },
  { value: "time_zone", label: "Time zone" },
  { value: "webhook", label: "Webhook URL" },
  { value: "chat", label: "Chat destination" },
];

export interface MappedColumn {
  name: string;
  /** A field, `variable`, `consent` or `ignore`. */
  use: string;
  variable: string;
  /** Only these columns are sent as overrides. The server detects the others. */
  isEdited: boolean;
}

export const toVariableName = (column: string): string =>
  column
    .toLowerCase()
    .replace(/[^\p{L}\p{N}]+/gu, "_")
    .replace(/^_|_$/g, "");

/** A consent column stays available to the template. */
const isData = (use: string) => use === "variable" || use === "consent";

/** The columns that the user has marked as consent, as the `consent` option names them. */
export const consentColumns = (columns: Pick<MappedColumn, "name" | "use">[]): string[] =>
  columns.filter(({ use }) => use === "consent").map(({ name }) => name.replace(/[,:=]/g, " "));

/** The user's answers about consent values, as the `consent` option takes them. */
export const formatAnswers = (answers: Record<string, ConsentEffect>): string[] =>
  Object.entries(answers).map(([key, effect]) => `${key}=${effect === "send" ? "subscribed" : "unsubscribed"}`);

/** The value of the `map` option. Commas separate its pairs, and punctuation in a column's name is insignificant. */
export const formatMapping = (columns: MappedColumn[]): string =>
  columns
    .filter(({ isEdited }) => isEdited)
    .map(({ name, use, variable }) => `${name.replaceAll(",", " ")}=${isData(use) ? `data.${variable}` : use}`)
    .join(",");

/**
 * Updates the columns with what the server understood. It omits ignored columns and lists renamed ones under their new
 * name, so edited columns stay as they are.
 */
export function mergeColumns(known: MappedColumn[], understood: AudienceColumn[]): MappedColumn[] {
  const edited = known.filter(({ isEdited }) => isEdited);
  const isOverridden = ({ name, field }: AudienceColumn) =>
    edited.some(
      (column) => column.name === name || column.use === field || (isData(column.use) && column.variable === name),
    );
  const detected = understood
    .filter((column) => !isOverridden(column))
    .map(({ name, field, variable }) => ({
      name,
      use: field ?? (variable ? "variable" : "ignore"),
      variable: variable ?? toVariableName(name),
      isEdited: false,
    }));
  const position = ({ name }: MappedColumn) => {
    const index = known.findIndex((column) => column.name === name);
    return index < 0 ? known.length : index;
  };
  return [...edited, ...detected].sort((a, b) => position(a) - position(b));
}
