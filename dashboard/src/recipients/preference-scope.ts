// Whether a class's setting also covers its categories, or only its own row.
import type { Changes, Preference, Preferences, Switches } from "../api/preferences";
import { groupsIn, settingOf, type Setting } from "../categories/switches";

export type Scope = "class" | "row";

export interface StoredSetting {
  group: string;
  setting: Setting;
  scope: Scope;
}

/** Empty unless `row` is that of a class. */
export const categoriesOf = ({ effective }: Preferences, row: Preference): Preference[] =>
  effective.filter((other) => other.class === row.category && other.category !== row.category);

const switchesIn = (entry: object = {}): Switches =>
  Object.fromEntries(Object.entries(entry).filter(([, value]) => typeof value === "boolean"));

/** The person's own settings for a class. One channel has two if a row-only setting lies over one for the class. */
export function storedSettings({ categories, row_only }: Preferences, name: string): StoredSetting[] {
  const entry = row_only?.[name];
  const rowOnly = switchesIn(entry);
  // `categories` repeats the row-only values.
  const others = Object.entries(categories?.[name] ?? {}).filter(([channel]) => !(channel in rowOnly));
  const forClass = { ...Object.fromEntries(others), ...entry?.replaces };
  const list = (switches: Switches, scope: Scope) =>
    groupsIn(switches).map((group) => ({ group, setting: settingOf(switches, group), scope }));
  return [...list(forClass, "class"), ...list(rowOnly, "row")];
}

/** A category's own opt-in would outrank its class's opt-out, so it is turned off too. Its own opt-outs stay. */
export function changesForClass(preferences: Preferences, row: Preference, switches: Switches): Changes {
  const categories = { [row.category]: switches };
  for (const { category, channels } of categoriesOf(preferences, row)) {
    const own = groupsIn(preferences.categories?.[category] ?? {});
    const optIns = Object.entries(switches).filter(
      ([group, isOn]) => !isOn && settingOf(channels, group) !== "off" && (own.includes(group) || own.includes("all")),
    );
    if (optIns.length) categories[category] = Object.fromEntries(optIns);
  }
  return { categories };
}
