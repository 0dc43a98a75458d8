<!-- Compares the channels, providers or templates, in a chart and a table. -->
<script lang="ts">
  import type { Dimension, Outcome, Outcomes } from "../api/outcomes";
  import { navigate, withQuery } from "../shell/router.svelte";
  import Card from "../ui/Card.svelte";
  import ChannelIcon from "../ui/ChannelIcon.svelte";
  import { formatNumber } from "../ui/format";
  import Segmented from "../ui/Segmented.svelte";
  import Select from "../ui/Select.svelte";
  import Table from "../ui/Table.svelte";
  import TimeChart from "../ui/TimeChart.svelte";
  import type { Column } from "../ui/types";
  import { DIMENSIONS, formatLatency, groupLabel, OUTCOMES } from "./labels";

  let { outcomes, dimension }: { outcomes: Outcomes; dimension: Dimension } = $props();

  /** Red and green are last, because elsewhere on the screen they mean failed and delivered. */
  const COLORS = [1, 5, 4, 6, 2, 3];
  const METRICS: { value: Outcome | "p95_ms"; label: string }[] = [
    ...OUTCOMES,
    { value: "p95_ms", label: "Latency (p95)" },
  ];

  let metric = $state<Outcome | "p95_ms">("sent");

  const groups = $derived(outcomes[dimension]);
  const noun = $derived(DIMENSIONS.find(({ value }) => value === dimension)?.label ?? "");
  const title = $derived(`${METRICS.find(({ value }) => value === metric)?.label} by ${noun.toLowerCase()}`);
  const series = $derived(
    groups
      .toSorted((a, b) => (b.totals[metric] ?? 0) - (a.totals[metric] ?? 0))
      .slice(0, COLORS.length)
      .map((group, index) => ({
        label: groupLabel(dimension, group.name),
        color: COLORS[index] ?? 1,
        values: group[metric],
      })),
  );
  const columns = $derived([
    noun,
    ...[...OUTCOMES.map(({ label }) => label), "Median latency", "p95"].map((label): Column => ({
      label,
      align: "end",
    })),
  ]);

  const selectDimension = (by: Dimension) => navigate(withQuery({ by }), { replace: true });
</script>

<Card {title} label="Breakdown">
  {#snippet actions()}
    <Select aria-label="Metric" options={METRICS} bind:value={metric} />
    <Segmented label="Group by" options={DIMENSIONS} bind:value={() => dimension, selectDimension} />
  {/snippet}
  <TimeChart
    label={title}
    {series}
    from={outcomes.from}
    stepMs={outcomes.step_ms}
    format={metric === "p95_ms" ? formatLatency : undefined}
    height={170}
  />
  {#if groups.length}
    <Table label="Totals by {noun.toLowerCase()}" {columns} rows={groups} key={({ name }) => name} scrolls clickable>
      {#snippet row({ name, totals })}
        <td class="nowrap">
          <a href={withQuery({ only: `${dimension}/${name}` })} onclick={() => scrollTo(0, 0)}>
            {#if dimension === "channels"}<ChannelIcon channel={name} labelled />{:else}{groupLabel(
                dimension,
                name,
              )}{/if}
          </a>
        </td>
        {#each OUTCOMES as { value } (value)}<td class={{ muted: !totals[value] }}>
            {formatNumber(totals[value])}
          </td>{/each}
        <td class="nowrap">{formatLatency(totals.p50_ms)}</td>
        <td class="nowrap">{formatLatency(totals.p95_ms)}</td>
      {/snippet}
    </Table>
  {/if}
</Card>
