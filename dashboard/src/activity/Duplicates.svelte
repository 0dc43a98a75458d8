<!-- The duplicate requests that were recognised, over time and by where they came in. -->
<script lang="ts">
  import { countersBelow, mergeCounters, sumCounters, type Counters } from "../api/counters";
  import { readCounterHistory } from "../api/history";
  import { findNames, type Names } from "../api/notifications";
  import { live } from "../shell/live.svelte";
  import { link, navigate, router } from "../shell/router.svelte";
  import BarList, { type Bar } from "../ui/BarList.svelte";
  import Card from "../ui/Card.svelte";
  import { formatDuration, formatNumber } from "../ui/format";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Segmented from "../ui/Segmented.svelte";
  import TimeChart from "../ui/TimeChart.svelte";
  import { nameOf } from "./labels";

  const MINUTES_BY_RANGE = new Map(Object.entries({ "1h": 60, "6h": 360, "48h": 2880, "7d": 10_080, "90d": 129_600 }));
  /** The upper bounds of the buckets that nodes count in, in seconds. */
  const AGE_BUCKETS = [1, 10, 60, 600, 3600, 86_400, 3 * 86_400, 7 * 86_400, 15 * 86_400];
  const HOP_COLORS = [5, 4, 6, 2, 3];
  const MAX_SENDERS = 8;

  const range = [...MINUTES_BY_RANGE.keys()].find((range) => range === router.params[0]) ?? "1h";

  async function load() {
    const history = await readCounterHistory(MINUTES_BY_RANGE.get(range) ?? 60);
    const totals = mergeCounters(history.steps);
    const names = await findNames(countersBelow(totals, "sender").map(([id]) => id));
    return { ...history, totals, names };
  }

  function seriesOf(steps: Counters[], totals: Counters) {
    const line = (label: string, counter: string, color = 1) => ({
      label,
      color,
      values: steps.map((step) => sumCounters(step, counter)),
      summary: formatNumber(sumCounters(totals, counter)),
    });
    const hops = countersBelow(totals, "repeat");
    return [
      line("All", "repeat"),
      ...hops.map(([hop], index) => line(hop, `repeat/${hop}`, HOP_COLORS[index % HOP_COLORS.length])),
    ];
  }

  const barsBelow = (totals: Counters, parent: string, names?: Names): Bar[] =>
    countersBelow(totals, parent).map(([name, count]) => ({ label: nameOf(names, name), count }));

  function ageBars(totals: Counters): Bar[] {
    const windowSeconds = live.snapshot.window_s ?? 0;
    const lastWithinWindow = AGE_BUCKETS.findLast((seconds) => seconds <= windowSeconds);
    const note = `The shortest deduplication window is ${formatDuration(windowSeconds * 1000)}`;
    return [
      ...AGE_BUCKETS.map((seconds) => ({
        label: `Under ${formatDuration(seconds * 1000)}`,
        count: totals[`age/${seconds}`] ?? 0,
        note: seconds === lastWithinWindow ? note : undefined,
      })),
      { label: "Later", count: totals["age/more"] ?? 0 },
    ];
  }
</script>

<PageHeader
  description="Requests that repeated an earlier one, across all tenants. Each was recognised and sent nothing."
/>

<Load from={load} every={range === "1h" ? 5 : 60}>
  {#snippet children({ from, step_ms, steps, marks, totals, names })}
    <Card title="Duplicates per {step_ms > 60_000 ? 'hour' : 'minute'}">
      {#snippet actions()}
        <Segmented
          label="Period"
          options={[...MINUTES_BY_RANGE.keys()]}
          bind:value={() => range, (range) => navigate(link("repeats", range))}
        />
      {/snippet}
      <TimeChart
        label="Duplicates"
        series={seriesOf(steps, totals)}
        {from}
        stepMs={step_ms}
        marks={marks.map(({ at, what }) => ({ at, text: what }))}
      />
    </Card>
    <div class="halves">
      <Card
        title="Time since the first request"
        description="If some arrive near the end of the window, later ones are being sent twice."
      >
        <BarList bars={ageBars(totals)} />
      </Card>
      <div class="stack">
        <Card title="Where they were caught"><BarList bars={barsBelow(totals, "repeat")} /></Card>
        <Card title="API keys with the most duplicates" description="Batch requests are not counted.">
          <BarList bars={barsBelow(totals, "sender", names).slice(0, MAX_SENDERS)} />
        </Card>
        <Card title="Conflicts" description="An idempotency key was reused for a different request.">
          <BarList bars={barsBelow(totals, "mismatch")} />
        </Card>
      </div>
    </div>
  {/snippet}
</Load>
