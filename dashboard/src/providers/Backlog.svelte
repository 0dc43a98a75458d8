<!-- What waits for a provider, by lane and by class, and the provider's last error. -->
<script lang="ts">
  import { readBacklog } from "../api/backlog";
  import { live } from "../shell/live.svelte";
  import Badge from "../ui/Badge.svelte";
  import { capitalize, formatDuration, formatNumber } from "../ui/format";
  import Load from "../ui/Load.svelte";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";
  import type { Column } from "../ui/types";
  import type { ProviderStatus } from "./status";

  let { provider }: { provider: ProviderStatus } = $props();

  // Derived, so that a new snapshot does not load the backlog again.
  const providerName = $derived(provider.name);
  const readAt = $derived(live.snapshot.read_at ?? live.snapshot.now);

  const columnsOf = (first: string, ...figures: string[]) => [
    first,
    ...figures.map((label): Column => ({ label, align: "end" })),
  ];
</script>

{#snippet expiring(count: number)}
  <td>
    {#if count}<Badge tone="warning">{formatNumber(count)}</Badge>{:else}0{/if}
  </td>
{/snippet}

<div class="halves">
  <Table
    label="Lanes of {provider.name}"
    columns={columnsOf("Lane", "Waiting", "Due", "Sending", "Oldest due")}
    rows={provider.lanes.filter((lane) => lane.waiting + lane.sending)}
  >
    {#snippet row(lane)}
      <td>{capitalize(lane.priority)} priority</td>
      <td>{formatNumber(lane.waiting)}</td>
      <td>{formatNumber(lane.due)}</td>
      <td>{formatNumber(lane.sending)}</td>
      <td class="nowrap">{lane.oldest_due ? formatDuration(readAt - lane.oldest_due) : "–"}</td>
    {/snippet}
  </Table>
  {#if provider.waiting}
    <div class="stack" style:--gap="8px">
      <Load from={() => readBacklog(providerName)} every={10}>
        {#snippet children({ classes, counted, is_sample, words })}
          <Table
            label="Classes waiting for {provider.name}"
            columns={columnsOf("Class", "Waiting", "Expire in 10 min", "Expire in 1 h")}
            rows={Object.entries(classes)}
            empty="Nothing is waiting"
          >
            {#snippet row([name, counts])}
              <td>{name}</td>
              <td>{formatNumber(counts.all)}</td>
              {@render expiring(counts.expire_in_10_min)}
              {@render expiring(counts.expire_in_60_min)}
            {/snippet}
          </Table>
          {#if is_sample}<small>Only the first {formatNumber(counted)} were counted.</small>{/if}
          {#if words && words[0] > provider.acceptedAt}<small>
              Last response, <Time at={words[0]} />: <code>{words[1]}</code>
            </small>{/if}
        {/snippet}
      </Load>
    </div>
  {/if}
</div>
