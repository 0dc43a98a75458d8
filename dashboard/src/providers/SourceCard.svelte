<!-- What became of a source's events, and the routes that decide it. -->
<script lang="ts">
  import { sumCounters, type Counters } from "../api/counters";
  import type { Source } from "../api/events";
  import { linkWithQuery } from "../shell/router.svelte";
  import Button from "../ui/Button.svelte";
  import Card from "../ui/Card.svelte";
  import { formatNumber } from "../ui/format";
  import Stat from "../ui/Stat.svelte";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";
  import TryEvent from "./TryEvent.svelte";

  let { source, counters }: { source: Source; counters: Counters } = $props();

  let isTrying = $state(false);
  const count = (...outcomes: string[]) =>
    sumCounters(counters, ...outcomes.map((outcome) => `event/${source.name}/${outcome}`));
  const skippedCount = $derived(count("early", "tombstone", "elsewhere"));
</script>

<Card
  title="Source {source.name}"
  description="Last 3 days"
  hint="The counts cover all nodes. The unrouted types are the latest 20 that this node has read."
>
  {#snippet actions()}
    <Button permission="operate" size="sm" onclick={() => (isTrying = true)}>Try an event</Button>
  {/snippet}
  <div class="stats">
    <Stat label="Accepted" value={formatNumber(count("accepted"))} />
    <Stat label="Duplicates" value={formatNumber(count("repeat"))} />
    <Stat label="Unrouted" value={formatNumber(count("unrouted"))} />
    <Stat
      label="Dead letters"
      value={formatNumber(count("dead_letter"))}
      tone={count("dead_letter") ? "danger" : undefined}
      href={linkWithQuery("dead-letters", { kind: "event" })}
    />
    {#if skippedCount}
      <Stat label="Skipped" value={formatNumber(skippedCount)} note="Before start_at, tombstones or another region's" />
    {/if}
  </div>
  <Table label="Routes of {source.name}" columns={["Route", "Event type", "Action"]} rows={source.routes}>
    {#snippet row(route)}
      <td><b>{route.name}</b></td>
      <td>
        <code>{route.event_type}</code>{#if route.condition}<small>if {route.condition}</small>{/if}
      </td>
      <td>
        {#if route.workflow}{route.cancel ? "Cancels" : "Triggers"} workflow {route.workflow}
        {:else}Sends template {route.template}<small>{route.class}</small>{/if}
      </td>
    {/snippet}
  </Table>
  {#if source.unrouted_types.length || count("unrouted")}
    <Table
      label="Unrouted types of {source.name}"
      columns={["Unrouted type", "Cause", "Last seen"]}
      rows={source.unrouted_types}
      empty="This node has read no unrouted event since it started"
    >
      {#snippet row({ event_type, skipped_routes, last_seen_at })}
        <td><code>{event_type}</code></td>
        <td>
          {skipped_routes.length ? `The condition of ${skipped_routes.join(", ")} was false` : "No route has this type"}
        </td>
        <td class="muted"><Time at={last_seen_at} /></td>
      {/snippet}
    </Table>
  {/if}
</Card>
{#if isTrying}<TryEvent {source} onclose={() => (isTrying = false)} />{/if}
