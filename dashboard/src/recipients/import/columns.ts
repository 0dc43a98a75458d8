// How the columns of a file become the fields of a profile.
import type { FileCheck } from "../../api/imports";

/** For a file that has no IDs of its own. */
export const EMAIL_AND_ID = "email_and_id";

export const FIELDS = [
  { value: "recipient", label: "Recipient ID" },
  { value: EMAIL_AND_ID, label: "Email address, also as ID" },
  { value: "email", label: "Email address" },
  { value: "phone", label: "Phone number" },
  { value: "name", label: "Name" },
  { value: "first_name", label: "First name" },
  { value: "last_name", label: "Last name" },
  { value: "locale", label: "Language" },
  { value: "time_zone", label: "Time zone" },
  { value: "avatar_url", label: "Avatar URL" },
];

export const USES = [
  ...FIELDS,
  { value: "attribute", label: "Attribute" },
  { value: "consent", label: "Consent" },
  { value: "ignore", label: "Do not import" },
];

export interface Column {
  name: string;
  use: string;
  /** What the server read it as, before the user changed anything. */
  detected: string;
}

const isField = (use: string): boolean => FIELDS.some(({ value }) => value === use);

const fieldsOf = (use: string): string[] => (use === EMAIL_AND_ID ? ["recipient", "email"] : isField(use) ? [use] : []);

const isEdited = ({ use, detected }: Column): boolean => use !== detected;

/** Keeps the user's choices, and takes the other columns as the server understood them. */
export function mergeColumns(known: Column[], { columns, consent }: FileCheck): Column[] {
  const names = new Set([...columns, ...known.filter(isEdited)].map(({ name }) => name).filter(Boolean));
  return [...names].map((name) => {
    const isConsent = consent.some(({ column }) => column === name);
    const detected = columns.find((column) => column.name === name)?.field ?? (isConsent ? "consent" : "ignore");
    return known.find((column) => column.name === name && isEdited(column)) ?? { name, use: detected, detected };
  });
}

/** Only one column can fill a field. */
export function withUse(columns: Column[], name: string, use: string): Column[] {
  const taken = fieldsOf(use);
  return columns.map((column) => {
    if (column.name === name) return { ...column, use };
    const kept = fieldsOf(column.use).filter((field) => !taken.includes(field));
    return kept.length === fieldsOf(column.use).length ? column : { ...column, use: kept[0] ?? "ignore" };
  });
}

/** The value of the `map` option. Commas separate its pairs, and punctuation in a column's name is insignificant. */
export function formatMapping(columns: Column[]): string {
  // A consent column that is also kept as an attribute still counts as consent.
  const targetsOf = ({ use, detected }: Column): string[] =>
    isField(use) ? fieldsOf(use) : use === "ignore" || (use === "attribute" && isField(detected)) ? ["ignore"] : [];
  return columns
    .filter(isEdited)
    .flatMap((column) => targetsOf(column).map((target) => `${column.name.replaceAll(",", " ")}=${target}`))
    .join(",");
}

/** The server's advice names the flags of the command line, which this page has controls for. */
export const withoutFlags = (text: string): string =>
  text
    .replace("--attribute ", "the attribute ")
    .split("; ")
    .filter((part, index) => !index || !/--|the attribute COLUMN/.test(part))
    .join("; ");
