<!-- The requests of one period, beside the starts, reloads, pauses, failovers and notes that happened in it. -->
<script lang="ts">
  import { sumCounters, withIntakeOf } from "../api/counters";
  import type { CounterHistory } from "../api/history";
  import { router } from "../shell/router.svelte";
  import Button from "../ui/Button.svelte";
  import Card from "../ui/Card.svelte";
  import { capitalize, formatNumber, humanize } from "../ui/format";
  import Time from "../ui/Time.svelte";
  import TimeChart from "../ui/TimeChart.svelte";

  let { history }: { history: CounterHistory } = $props();

  const FIRST_EVENTS = 4;
  const LINES = [
    { label: "Accepted", color: 1, counter: "in" },
    { label: "Duplicates", color: 5, counter: "repeat" },
    { label: "Rejected", color: 3, counter: "refused" },
  ];

  let showsAll = $state(false);

  const { marks } = $derived(history);
  const steps = $derived(history.steps.map((counters) => withIntakeOf(counters, router.environment)));
  const series = $derived(
    LINES.map(({ counter, ...line }) => {
      const values = steps.map((counters) => sumCounters(counters, counter));
      return { ...line, values, summary: formatNumber(values.reduce((total, count) => total + count, 0)) };
    }),
  );
</script>

<div class="halves">
  <Card
    title="Requests"
    hint="Accepted {router.environment === 'test'
      ? 'is test traffic only'
      : 'leaves out test traffic'}. The rest covers all environments."
  >
    <TimeChart
      label="Requests"
      {series}
      from={history.from}
      stepMs={history.step_ms}
      height={170}
      empty="No requests in this period"
    />
  </Card>
  <Card title="System events">
    {#snippet actions()}
      {#if marks.length > FIRST_EVENTS}
        <Button variant="ghost" size="sm" onclick={() => (showsAll = !showsAll)}>
          {showsAll ? "Show fewer" : `Show all ${marks.length}`}
        </Button>
      {/if}
    {/snippet}
    {#if marks.length}
      <ol class="bare">
        {#each showsAll ? marks : marks.slice(0, FIRST_EVENTS) as { at, what, why, who }, index (index)}
          <li>{why}<small>{capitalize(humanize(what))} · {who} · <Time {at} /></small></li>
        {/each}
      </ol>
    {:else}<p class="muted">No starts, reloads, pauses or failovers in this period.</p>{/if}
  </Card>
</div>

<style>
  .halves {
    align-items: stretch;
  }
  ol {
    display: grid;
    gap: 12px;
  }
  li,
  p {
    font-size: var(--text-sm);
    overflow-wrap: anywhere;
  }
  li {
    padding-left: 12px;
    border-left: 2px solid var(--border-strong);
  }
</style>
