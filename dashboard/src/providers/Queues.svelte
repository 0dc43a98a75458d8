<script lang="ts">
  import { post } from "../api/client";
  import { mergeCounters } from "../api/counters";
  import { listSources } from "../api/events";
  import { readCounterHistory } from "../api/history";
  import CodeBlock from "../calls/CodeBlock.svelte";
  import { live } from "../shell/live.svelte";
  import { router } from "../shell/router.svelte";
  import ActionButton from "../ui/ActionButton.svelte";
  import Card from "../ui/Card.svelte";
  import { capitalize, formatNumber } from "../ui/format";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import StatusBadge from "../ui/StatusBadge.svelte";
  import Table from "../ui/Table.svelte";
  import { ACTIONS_COLUMN } from "../ui/types";
  import SourceCard from "./SourceCard.svelte";
  import { queueStatuses } from "./status";

  const WEBHOOK_SINK = `[transports.hook]
url = "https://app.example.com/belfry-events"
credentials_file = "/run/secrets/event-key"   # a signing key: whsec_…

[sinks.app]
transport = "hook"`;

  const queues = $derived(queueStatuses(live.snapshot));

  async function loadSources() {
    const [sources, history] = await Promise.all([listSources(), readCounterHistory(3 * 24 * 60)]);
    return { sources: sources.data, counters: mergeCounters(history.steps) };
  }
</script>

<PageHeader description="Sources read events from a message broker, and sinks publish delivery events." />
<Table
  label="Event queues"
  columns={["Name", "Type", "Status", { label: "Lag", align: "end" }, ACTIONS_COLUMN]}
  rows={queues}
  empty="The configuration file has no sources or sinks"
  key={({ side, name }) => `${side}/${name}`}
>
  {#snippet row({ name, side, lag, paused, trouble })}
    <td><b>{name}</b></td>
    <td>{capitalize(side)}</td>
    <td>
      <StatusBadge state={trouble ? "error" : paused ? "paused" : "running"} />
      {#if trouble}<small>{trouble}</small>{/if}
    </td>
    <td>{lag === null ? "Unknown" : formatNumber(lag)}</td>
    <td>
      {#if side === "source"}
        <ActionButton
          size="sm"
          label={paused ? "Resume" : "Pause"}
          title="{paused ? 'Resume' : 'Pause'} {name}"
          description="While {name} is paused, its events wait at the broker. It must be a source of {router.owner}."
          run={post(`/v1/sources/${name}/${paused ? "resume" : "pause"}`)}
        />
      {/if}
    </td>
  {/snippet}
</Table>
{#if !queues.some(({ side }) => side === "sink")}
  <Card
    title="Get status webhooks"
    description="Add this to the configuration file, and restart. Your app then gets a signed request whenever a delivery is created or reaches an outcome."
  >
    <CodeBlock label="Configuration" code={WEBHOOK_SINK} />
  </Card>
{/if}
<Load from={loadSources} every={10}>
  {#snippet children({ sources, counters })}
    {#each sources as source (source.name)}<SourceCard {source} {counters} />{/each}
  {/snippet}
</Load>
