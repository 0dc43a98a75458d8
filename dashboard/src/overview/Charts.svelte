<!-- The totals and charts of one period, for all messages or for one channel, provider or template. -->
<script lang="ts">
  import X from "@lucide/svelte/icons/x";
  import { listClasses } from "../api/categories";
  import type { Mark } from "../api/history";
  import type { Outcome, Outcomes } from "../api/outcomes";
  import { linkWithQuery, router, withQuery } from "../shell/router.svelte";
  import Button from "../ui/Button.svelte";
  import Callout from "../ui/Callout.svelte";
  import Card from "../ui/Card.svelte";
  import { formatNumber } from "../ui/format";
  import { Resource } from "../ui/resource.svelte";
  import Stat from "../ui/Stat.svelte";
  import TimeChart from "../ui/TimeChart.svelte";
  import Breakdown from "./Breakdown.svelte";
  import { DIMENSIONS, formatLatency, formatRate, groupLabel, OUTCOMES } from "./labels";
  import Waiting from "./Waiting.svelte";

  let { outcomes, marks }: { outcomes: Outcomes; marks: Mark[] } = $props();

  const MEANINGS: Record<string, string> = {
    sent: "To a provider or the outbox",
    delivered: "Confirmed by a receipt, a read, an open or a click, or stored in an inbox",
    failed: "Could not be sent",
  };

  const dimension = $derived(DIMENSIONS.find(({ value }) => value === router.query.by)?.value ?? "channels");
  const filter = $derived(
    DIMENSIONS.flatMap(({ value, label }) =>
      outcomes[value]
        .filter(({ name }) => `${value}/${name}` === router.query.only)
        .map((group) => ({ group, text: `${label}: ${groupLabel(value, group.name)}` })),
    )[0],
  );
  const group = $derived(filter?.group ?? outcomes.all);
  const { totals } = $derived(group);
  const choices = new Resource(listClasses);
  /** Without receipts, only opens and inboxes confirm a delivery, and their share would look like a loss. */
  const lacksReceipts = $derived(
    totals.delivered < totals.sent &&
      outcomes.channels.some(
        ({ name, totals }) => totals.delivered < totals.sent && !choices.value?.confirmed_channels.includes(name),
      ),
  );
  function noteOf(outcome: Outcome): string | undefined {
    if (!totals.sent || outcome === "sent" || outcome === "failed") return undefined;
    if (outcome === "delivered" && !totals.delivered) return "No receipts";
    if (outcome === "delivered" && lacksReceipts) return "Where confirmed";
    return `${formatRate(totals[outcome], totals.sent)} of sent`;
  }
  const axis = $derived({
    from: outcomes.from,
    stepMs: outcomes.step_ms,
    marks: marks.map(({ at, why }) => ({ at, text: why })),
  });
</script>

{#if router.query.only}
  <Callout tone="info">
    {filter ? `Showing only ${filter.text}` : "The filter matches nothing in this period, so all messages are shown."}
    {#snippet actions()}<Button size="sm" icon={X} href={withQuery({ only: "" })}>Clear filter</Button>{/snippet}
  </Callout>
{/if}
<div class="stats">
  {#each OUTCOMES as { value, label } (value)}
    {const isUnconfirmed = $derived(value === "delivered" && totals.sent && !totals.delivered)}
    <Stat
      {label}
      value={isUnconfirmed ? "–" : formatNumber(totals[value])}
      note={noteOf(value)}
      title={MEANINGS[value]}
      href={value === "failed" ? linkWithQuery("dead-letters", { kind: "delivery" }) : undefined}
    />
  {/each}
  <Waiting />
</div>
<div class="split">
  <Card
    title="Messages"
    hint="All tenants, in {router.environment}. Vertical lines mark the system events that are listed below."
  >
    <TimeChart
      label="Messages"
      series={OUTCOMES.map(({ value, label, color }) => ({ label, color, values: group[value] }))}
      empty="No messages in this period"
      {...axis}
    />
  </Card>
  <Card title="Latency" hint="Until a provider accepts the message.">
    <TimeChart
      label="Latency"
      series={[
        { label: "Median", color: 1, values: group.p50_ms, summary: formatLatency(totals.p50_ms) },
        { label: "p95", color: 5, values: group.p95_ms, summary: formatLatency(totals.p95_ms) },
      ]}
      format={formatLatency}
      empty="No messages in this period"
      {...axis}
    />
  </Card>
</div>
<Breakdown {outcomes} {dimension} />
