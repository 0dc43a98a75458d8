<!-- Which categories a person gets on which channel. -->
<script lang="ts">
  import type { Preference } from "../api/recipients";
  import Badge from "../ui/Badge.svelte";
  import { channelLabel } from "../ui/channels";
  import { capitalize, humanize } from "../ui/format";
  import Table from "../ui/Table.svelte";

  let { preferences }: { preferences: Preference[] } = $props();

  const turnedOff = ({ channels }: Preference) => Object.keys(channels).filter((channel) => !channels[channel]);
</script>

<Table
  label="Preferences"
  rows={preferences}
  columns={[
    { label: "Category", width: "30%" },
    { label: "Setting", phone: "full" },
  ]}
>
  {#snippet row(preference)}
    {const off = $derived(turnedOff(preference))}
    <td>{preference.title ?? capitalize(humanize(preference.category))}</td>
    <td>
      <div class="row">
        {#if preference.required}<Badge>Required</Badge><span class="muted">Cannot be turned off</span>
        {:else if !off.length}<Badge tone="success">On for all channels</Badge>
        {:else if off.length === Object.keys(preference.channels).length}<Badge tone="warning">
            Off for all channels
          </Badge>
        {:else}
          {#each off as channel (channel)}<Badge tone="warning">{channelLabel(channel)} off</Badge>{/each}
        {/if}
      </div>
    </td>
  {/snippet}
</Table>
