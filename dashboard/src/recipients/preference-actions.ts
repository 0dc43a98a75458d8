// The changes that support staff can make to a person's preferences.
import {
  FREQUENCIES,
  resubscribe,
  updatePreferences,
  type Consent,
  type Preference,
  type Preferences,
} from "../api/preferences";
import { groupsIn, settingOf } from "../categories/switches";
import { channelLabel } from "../ui/channels";
import type { Action, ActionField } from "../ui/confirm.svelte";
import { capitalized } from "../ui/types";
import { categoriesOf, changesForClass, storedSettings } from "./preference-scope";

const describeScope = ({ brand }: Preferences) =>
  brand ? `This applies only in the workspace ${brand}.` : "This applies wherever the person has no workspace setting.";

const select = (name: string, value: string, options: string[]) => ({
  name,
  value,
  options: capitalized([...new Set([...options, value])]),
});

const scopeField = (categories: Preference[], isRowOnly: boolean): ActionField => ({
  name: "scope",
  label: "Channels apply to",
  value: isRowOnly ? "row" : "class",
  options: [
    { value: "class", label: "The class and its categories" },
    { value: "row", label: "This row only: messages without a category" },
  ],
  hint: `Categories: ${categories.map(({ title }) => title).join(", ")}. Turning a channel on keeps their own opt-outs.`,
});

/** Sends only what was changed, so that the other channels keep following their defaults. */
export function changePreference(preferences: Preferences, preference: Preference): Action {
  const { category, title, channels, frequencies, suppressions } = preference;
  const switches: ActionField[] = groupsIn(channels).map((group) => ({
    ...select(group, settingOf(channels, group), ["on", "off"]),
    label: channelLabel(group),
    hint: suppressions.some(({ channel }) => channel === group) ? "The address stays suppressed." : undefined,
  }));
  const ownFrequency = preferences.frequency[category] ?? "inherit";
  const picker = { ...select("frequency", ownFrequency, ["inherit", ...frequencies]), label: "Frequency" };
  const categories = categoriesOf(preferences, preference);
  const rowOnly = storedSettings(preferences, category).flatMap(({ group, scope }) => (scope === "row" ? group : []));
  return {
    label: "Change",
    title: `Change ${title}`,
    description: describeScope(preferences),
    fields: [
      ...(categories.length ? [scopeField(categories, rowOnly.length > 0)] : []),
      ...switches,
      ...(frequencies.length ? [picker] : []),
    ],
    async run(confirmation, { frequency = ownFrequency, scope, ...values }) {
      // A row-only setting that now applies to the class is a change too, unless the kinds of push differ in it.
      const isWidened = (group: string) => scope === "class" && rowOnly.includes(group) && values[group] !== "mixed";
      const changed = switches.filter(({ name, value }) => values[name] !== value || isWidened(name));
      if (!changed.length && frequency === ownFrequency) return "Nothing was changed.";
      const settings = Object.fromEntries(changed.map(({ name }) => [name, values[name] === "on"]));
      const isRowOnly = scope === "row" || category !== preference.class;
      const channelChanges = isRowOnly
        ? { row_only: { [category]: settings } }
        : changesForClass(preferences, preference, settings);
      const changes = {
        ...(changed.length ? channelChanges : {}),
        frequency:
          frequency === ownFrequency
            ? undefined
            : { [category]: FREQUENCIES.find((known) => known === frequency) ?? null },
      };
      await updatePreferences(preferences, changes, confirmation);
      return "The preference is saved.";
    },
  };
}

export const undoUnsubscribe = (
  preferences: Preferences,
  { category, title }: Preference,
  channel: Consent["channel"],
): Action => ({
  label: "Resubscribe",
  title: `Resubscribe to ${title}?`,
  description:
    "Do this only if the person has asked for it. It lifts their unsubscribe for this category alone, and records the consent under your name.",
  run: (confirmation) => resubscribe(preferences, { category, channel }, confirmation),
});

export function setQuietHours(preferences: Preferences): Action {
  const { start = "22:00", end = "07:00" } = preferences.effective_quiet_hours ?? {};
  return {
    label: "Set quiet hours",
    description: `Messages wait until the quiet hours end, except required ones and those for the inbox. ${describeScope(preferences)}`,
    fields: [
      { name: "start", label: "Start", type: "time", value: start },
      { name: "end", label: "End", type: "time", value: end },
      {
        name: "time_zone",
        label: "Time zone (optional)",
        hint: "Such as Europe/Berlin. By default, the person's own.",
        value: (preferences.quiet_hours ?? preferences.effective_quiet_hours)?.time_zone,
        optional: true,
      },
    ],
    run: (confirmation, hours) =>
      updatePreferences(preferences, { quiet_hours: { start, end, ...hours } }, confirmation),
  };
}

export const removeQuietHours = (preferences: Preferences): Action => ({
  label: "Remove quiet hours",
  description: preferences.brand
    ? "The person's general quiet hours, if any, then apply here."
    : describeScope(preferences),
  run: (confirmation) => updatePreferences(preferences, { quiet_hours: null }, confirmation),
});
