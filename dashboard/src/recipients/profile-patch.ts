// The profile form, and the merge patch that it becomes.
import type { Profile } from "../api/recipients";
import type { Row } from "../workflows/data/rows";

const FIELDS = ["name", "email", "phone", "locale", "time_zone"] as const;

export interface ProfileForm extends Record<(typeof FIELDS)[number], string> {
  attributes: Row[];
}

type Changes = Record<string, string | null>;

export const toForm = (profile?: Profile): ProfileForm => ({
  name: profile?.name ?? "",
  email: profile?.email ?? "",
  phone: profile?.phone ?? "",
  locale: profile?.locale ?? "",
  time_zone: profile?.time_zone ?? "",
  attributes: Object.entries(profile?.attributes ?? {}).map(([name, value]) => ({ name, value })),
});

/** An emptied or removed value becomes `null`, which deletes it. */
function changesBetween(before: Map<string, string>, after: Map<string, string>): Changes {
  const names = [...new Set([...before.keys(), ...after.keys()])];
  const changed = names.filter((name) => name && (before.get(name) ?? "") !== (after.get(name) ?? ""));
  return Object.fromEntries(changed.map((name) => [name, after.get(name)?.trim() || null]));
}

/** Has only what the user changed. The form shows masked addresses, and the application may write the rest meanwhile. */
export function toPatch(before: ProfileForm, after: ProfileForm): Record<string, string | null | Changes> {
  const fieldsOf = (form: ProfileForm) => new Map(FIELDS.map((name) => [name, form[name]]));
  const attributesOf = (form: ProfileForm) => new Map(form.attributes.map(({ name, value }) => [name.trim(), value]));
  const attributes = changesBetween(attributesOf(before), attributesOf(after));
  return {
    ...changesBetween(fieldsOf(before), fieldsOf(after)),
    ...(Object.keys(attributes).length && { attributes }),
  };
}
