<!-- The folder and built-in templates with their counts. `templates/name[/locale]` opens one's samples in a panel. -->
<script lang="ts">
  import LayoutTemplate from "@lucide/svelte/icons/layout-template";
  import { get } from "../../api/client";
  import { mergeCounters, sumCounters, type Counters } from "../../api/counters";
  import { listFolderTemplates } from "../../api/templates";
  import { link, linkWithQuery, navigate, router } from "../../shell/router.svelte";
  import Badge from "../../ui/Badge.svelte";
  import EmptyState from "../../ui/EmptyState.svelte";
  import ErrorState from "../../ui/ErrorState.svelte";
  import { formatNumber, plural } from "../../ui/format";
  import Load from "../../ui/Load.svelte";
  import PageHeader from "../../ui/PageHeader.svelte";
  import { Resource } from "../../ui/resource.svelte";
  import Segmented from "../../ui/Segmented.svelte";
  import Table from "../../ui/Table.svelte";
  import type { Column } from "../../ui/types";
  import Samples from "./Samples.svelte";

  const MINUTES_BY_RANGE = new Map([
    ["1h", 60],
    ["24h", 1440],
    ["7d", 10_080],
    ["90d", 129_600],
  ]);
  const STATES_BY_COLUMN = {
    Requested: ["asked"],
    Accepted: ["accepted", "delivered"],
    "Not delivered": ["failed", "bounced", "expired", "parked"],
    Unknown: ["unknown"],
    Skipped: ["suppressed", "cancelled", "superseded"],
  };
  const COLUMNS = [
    "Template",
    ...Object.keys(STATES_BY_COLUMN).map((label): Column => ({ label, align: "end" })),
    "Lint",
  ];

  const storedRange = sessionStorage.getItem("range") ?? "";
  let range = $state(MINUTES_BY_RANGE.has(storedRange) ? storedRange : "7d");
  $effect(() => sessionStorage.setItem("range", range));

  const selected = $derived(router.query.template ?? router.params[0]);
  const counters = new Resource(
    () =>
      get<{ steps: Counters[] }>(`/admin/api/history/${MINUTES_BY_RANGE.get(range)}`).then(({ steps }) =>
        mergeCounters(steps),
      ),
    () => 10,
  );
</script>

<PageHeader
  description="Requests for the folder and built-in templates across all tenants, and the first outcome of their deliveries. Later receipts and cancellations are not counted."
>
  {#snippet actions()}<Segmented
      label="Time range"
      options={[...MINUTES_BY_RANGE.keys()]}
      bind:value={range}
    />{/snippet}
</PageHeader>
{#if counters.error}<ErrorState message={counters.error.message} onretry={counters.reload} />{/if}
<Load from={listFolderTemplates}>
  {#snippet children(templates)}
    {const template = $derived(templates.find(({ name }) => name === selected))}
    <Table
      label="Template usage"
      columns={COLUMNS}
      rows={templates}
      key={({ name }) => name}
      isSelected={(row) => row === template}
      clickable
    >
      {#snippet row({ name, lint })}
        <td><a href={linkWithQuery("templates", { template: name })}>{name}</a></td>
        {#each Object.entries(STATES_BY_COLUMN) as [column, states] (column)}
          {const count = $derived(
            sumCounters(counters.value ?? {}, ...states.map((state) => `template/${name}/${state}`)),
          )}
          <td class={{ muted: !count }}>{counters.hasLoaded ? formatNumber(count) : "–"}</td>
        {/each}
        <td>
          {#if lint.length}
            <Badge tone={lint.some(({ level }) => level === "error") ? "danger" : "warning"}>
              {plural(lint.length, "finding")}
            </Badge>
          {:else}<Badge tone="success">Clean</Badge>{/if}
        </td>
      {/snippet}
      {#snippet empty()}
        <EmptyState icon={LayoutTemplate} title="No templates">
          The folder of <code>templates.path</code> is empty.
        </EmptyState>
      {/snippet}
    </Table>
    {#if template}
      {#key template.name}<Samples
          {template}
          initialLocale={router.params[1]}
          onclose={() => navigate(link("templates"))}
        />{/key}
    {/if}
  {/snippet}
</Load>
