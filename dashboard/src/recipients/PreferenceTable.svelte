<!-- Which categories a person gets, on which channel and how often. -->
<script lang="ts">
  import type { Preferences } from "../api/preferences";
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

  let { preferences }: { preferences: Preferences } = $props();

  let showsUnused = $state(false);
  const rows = $derived(preferences.effective.filter(({ in_use }) => in_use || showsUnused));
</script>

<Table
  label="Preferences"
  rows={rows.toSorted((a, b) => Number(a.required) - Number(b.required))}
  key={({ category }) => category}
  columns={[{ label: "Category", width: "26%" }, { label: "Receives", phone: "full" }, "Frequency", ACTIONS_COLUMN]}
>
  {#snippet row(preference)}
    {const { category, title, required, receives, frequency, frequencies, suppressions } = $derived(preference)}
    {const liftable = $derived(suppressions.find(({ can_lift }) => can_lift))}
    <td>
      {capitalize(title)}
      {#if category !== preference.class}
        <small>Class {preference.class}</small>
      {:else if rows.some((other) => other.class === category && other.category !== category)}
        <small>Messages without a category</small>
      {/if}
    </td>
    <td>
      <div class="row">
        {#if required}<Badge>Required</Badge>{/if}
        {#each groupsIn(receives) as group (group)}<SwitchBadge {group} setting={settingOf(receives, group)} />{/each}
      </div>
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
{#if preferences.effective.some(({ in_use }) => !in_use)}
  <Checkbox label="Show classes that have not been sent" bind:checked={showsUnused} />
{/if}
