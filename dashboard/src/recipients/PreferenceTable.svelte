<!-- Which categories a person gets, on which channel and how often. -->
<script lang="ts">
  import type { Preference, Preferences } from "../api/preferences";
  import SwitchBadge from "../categories/SwitchBadge.svelte";
  import { groupsIn, settingOf } from "../categories/switches";
  import ActionButton from "../ui/ActionButton.svelte";
  import Badge from "../ui/Badge.svelte";
  import { channelLabel } from "../ui/channels";
  import Checkbox from "../ui/Checkbox.svelte";
  import { capitalize } from "../ui/format";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";
  import { ACTIONS_COLUMN } from "../ui/types";
  import { suppressionLabel } from "./labels";
  import { changePreference, undoUnsubscribe } from "./preference-actions";
  import { categoriesOf, storedSettings } from "./preference-scope";

  let { preferences, isBlocked }: { preferences: Preferences; isBlocked: boolean } = $props();

  let showsUnused = $state(false);
  /** A class's row is also where all of its categories are changed at once. */
  const isUsed = (row: Preference) => row.in_use || categoriesOf(preferences, row).length > 0;
  const rows = $derived(preferences.effective.filter((row) => showsUnused || isUsed(row)));

  function describeUnblocked({ required, receives }: Preference): string {
    const settings = groupsIn(receives).map((group) => `${channelLabel(group)} ${settingOf(receives, group)}`);
    return [...(required ? ["Required"] : []), ...settings].join(", ");
  }
</script>

<Table
  label="Preferences"
  rows={rows.toSorted((a, b) => Number(a.required) - Number(b.required))}
  key={({ category }) => category}
  columns={[{ label: "Category", width: "26%" }, { label: "Receives", phone: "full" }, "Frequency", ACTIONS_COLUMN]}
>
  {#snippet row(preference)}
    {const { category, title, required, receives, frequency, frequencies, suppressions } = $derived(preference)}
    {const hasCategories = $derived(categoriesOf(preferences, preference).length > 0)}
    {const liftable = $derived(suppressions.find(({ can_lift }) => can_lift))}
    <td>
      {capitalize(title)}
      {#if category !== preference.class}
        <small>Class {preference.class}</small>
      {:else if hasCategories}
        <small>Messages without a category</small>
      {/if}
    </td>
    <td>
      {#if isBlocked}
        <div class="row"><Badge tone="danger">Nothing while blocked</Badge></div>
        <small>After an unblock: {describeUnblocked(preference)}</small>
      {:else}
        <div class="row">
          {#if required}<Badge>Required</Badge>{/if}
          {#each groupsIn(receives) as group (group)}<SwitchBadge {group} setting={settingOf(receives, group)} />{/each}
        </div>
      {/if}
      {#each hasCategories ? storedSettings(preferences, category) : [] as { group, setting, scope }, index (index)}
        <small>
          {group === "all" ? "All channels" : channelLabel(group)} set to {setting} for
          {scope === "row" ? "this row only" : "the class and its categories"}
        </small>
      {/each}
      {#each suppressions as { channel, kind, brand, since }, index (index)}
        <small>
          {channelLabel(channel)}: {suppressionLabel(kind)} in {brand ?? "all workspaces"}, <Time at={since} />
        </small>
      {/each}
    </td>
    <td class={{ muted: !frequencies.length }}>{capitalize(frequency)}</td>
    <td>
      <div class="row">
        {#if liftable}<ActionButton
            {...undoUnsubscribe(preferences, preference, liftable.channel)}
            permission="help"
            size="sm"
          />{/if}
        {#if !required}<ActionButton {...changePreference(preferences, preference)} permission="help" size="sm" />{/if}
      </div>
    </td>
  {/snippet}
</Table>
{#if preferences.effective.some((row) => !isUsed(row))}
  <Checkbox label="Show classes that have not been sent" bind:checked={showsUnused} />
{/if}
