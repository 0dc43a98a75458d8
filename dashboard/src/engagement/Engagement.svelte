<!-- The funnel and chart of a workflow, a template or everything. A row of its tables narrows them to that row. -->
<script lang="ts">
  import { readEngagement, type EngagementFilter } from "../api/engagement";
  import { formatOutcomeRate, groupLabel } from "../overview/labels";
  import { link, router } from "../shell/router.svelte";
  import Card from "../ui/Card.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import FilterChip from "../ui/FilterChip.svelte";
  import { capitalize, formatNumber, toMillis } from "../ui/format";
  import { Resource } from "../ui/resource.svelte";
  import Segmented from "../ui/Segmented.svelte";
  import Skeleton from "../ui/Skeleton.svelte";
  import Table from "../ui/Table.svelte";
  import TimeChart from "../ui/TimeChart.svelte";
  import type { Column } from "../ui/types";
  import { workflowTitle } from "../workflows/labels";
  import { watchMessages } from "../workflows/messages.svelte";
  import Funnel from "./Funnel.svelte";
  import { listSends, sendsMatching } from "./sends";
  import { capableOf, gapIn, NOT_TRACKED, STAGES, stepRows } from "./stages";

  let { workflow, template }: { workflow?: string; template?: string } = $props();

  const POLL_SECONDS = 5;
  const COLUMNS = $derived(
    STAGES.map(({ label }): Column => ({ label, align: "end", width: workflow ? undefined : "13%" })),
  );
  /** Messages that have not reached the funnel, by their statuses. */
  const UNSENT = [
    { label: "Waiting", statuses: ["waiting"] },
    { label: "Suppressed", statuses: ["suppressed"] },
    { label: "Other unsent", statuses: ["unknown", "failed", "expired", "cancelled"] },
  ];
  const UNSENT_COLUMNS = UNSENT.map(({ label }): Column => ({ label, align: "end" }));

  let range = $state("7d");
  let selected = $state.raw<{ by: keyof EngagementFilter; name: string }>();

  const sends = new Resource(listSends);
  const figures = new Resource(
    async () => {
      const filter = { workflow, template, ...(selected && { [selected.by]: selected.name }) };
      const [all, narrowed] = await Promise.all([
        readEngagement({ range, workflow, template }),
        selected && readEngagement({ range, ...filter }),
      ]);
      return { all, filter, shown: narrowed ?? all };
    },
    () => POLL_SECONDS,
  );
  const since = $derived(figures.value && toMillis(figures.value.all.from));
  const messages = watchMessages(() => (workflow && since ? { workflow, since } : undefined));
  const groupings = $derived<(keyof EngagementFilter)[]>(
    workflow ? ["step"] : template ? ["workflow"] : ["workflow", "template"],
  );

  const sendsOf = (filter: EngagementFilter) => sendsMatching(sends.value ?? [], { workflow, template, ...filter });
  function rowsBy(by: keyof EngagementFilter) {
    if (!figures.value) return [];
    return by === "step" ? stepRows(figures.value.all, sendsOf({})) : figures.value.all[`${by}s`];
  }
  function countUnsent(step: string, statuses: string[]): number {
    const channels = Object.values(messages.value?.steps[step]?.channels ?? {});
    return channels.flatMap((counts) => statuses.map((status) => counts[status] ?? 0)).reduce((a, b) => a + b, 0);
  }
  const labelOf = (name: string) => workflowTitle(groupLabel("templates", name));
  const isSelected = (by: string, name: string) => selected?.by === by && selected.name === name;
</script>

<Card
  title="Engagement"
  hint="Messages in {router.environment}, by when they were sent. Each counts once per stage. Only a workflow’s rates leave out untracked emails."
>
  {#snippet actions()}
    {#if selected}
      {const { by, name } = $derived(selected)}
      <FilterChip
        label={capitalize(by)}
        value={name}
        options={rowsBy(by).map(({ name }) => ({ value: name, label: labelOf(name) }))}
        onchange={(name) => (selected = name ? { by, name } : undefined)}
      />
    {/if}
    <Segmented label="Time range" options={["24h", "7d", "30d", "90d"]} bind:value={range} />
  {/snippet}
  {#if figures.error}<ErrorState message={figures.error.message} onretry={figures.reload} />
  {:else if sends.error}<ErrorState message={sends.error.message} onretry={sends.reload} />
  {:else if messages.error}<ErrorState message={messages.error.message} onretry={messages.reload} />{/if}
  {#if figures.value && sends.hasLoaded}
    {const { filter, shown } = $derived(figures.value)}
    {const gaps = $derived(STAGES.map(({ stage }) => gapIn(stage, shown.totals, sendsOf(filter))))}
    <Funnel figures={shown} sends={sendsOf(filter)} />
    {#if gaps.includes(NOT_TRACKED)}
      <small>
        To count opens or clicks, send in a <a href={link("classes")}>class</a> or a
        <a href={link("categories")}>category</a> that tracks them.
      </small>
    {/if}
    <TimeChart
      label="Engagement"
      series={STAGES.filter((_, index) => !gaps[index]).map(({ stage, label, color }) => ({
        label,
        color,
        values: shown.series[stage],
      }))}
      from={toMillis(shown.from)}
      stepMs={shown.step_ms}
      height={170}
      empty="No messages in this period"
    />
    {#each groupings.filter((by) => rowsBy(by).length) as by (by)}
      <Table
        label="Engagement by {by}"
        columns={[capitalize(by), ...(by === "step" ? UNSENT_COLUMNS : []), ...COLUMNS]}
        rows={rowsBy(by)}
        key={({ name }) => name}
        isSelected={({ name }) => isSelected(by, name)}
        scrolls
        clickable
      >
        {#snippet row({ name, totals })}
          <td class="nowrap">
            <button
              aria-pressed={isSelected(by, name)}
              onclick={() => (selected = isSelected(by, name) ? undefined : { by, name })}
            >
              {labelOf(name)}
            </button>
          </td>
          {#each by === "step" ? UNSENT : [] as { label, statuses } (label)}
            {const count = $derived(countUnsent(name, statuses))}
            <td class={{ muted: !count }}>{messages.value ? formatNumber(count) : "–"}</td>
          {/each}
          {#each STAGES as { stage } (stage)}
            {const gap = $derived(gapIn(stage, totals, sendsOf({ [by]: name })))}
            {const base = $derived(capableOf(stage, totals))}
            <td class={["nowrap", { muted: !totals[stage] }]}>
              {#if gap}<span role="img" aria-label={gap} title={gap}>–</span>{:else}
                {formatNumber(totals[stage])}
                {#if by === "step" && stage !== "sent" && base}<small>
                    {formatOutcomeRate(stage, totals[stage], base)}
                  </small>{/if}
              {/if}
            </td>
          {/each}
        {/snippet}
      </Table>
    {/each}
    {#if messages.value?.is_complete === false}
      <small>Waiting, suppressed and other unsent messages are counted among the newest only.</small>
    {/if}
  {:else if !figures.error && !sends.error}<Skeleton />{/if}
</Card>
