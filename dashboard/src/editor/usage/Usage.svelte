<!-- Every template with its counts. `templates/name[/locale]` opens the samples of a folder or built-in one. -->
<script lang="ts">
  import { mergeCounters, sumCounters } from "../../api/counters";
  import { MINUTES_BY_RANGE, readCounterHistory } from "../../api/history";
  import { listFolderTemplates, listTemplates, type FolderTemplate } from "../../api/templates";
  import { link, linkWithQuery, navigate, router } from "../../shell/router.svelte";
  import Badge from "../../ui/Badge.svelte";
  import ErrorState from "../../ui/ErrorState.svelte";
  import { formatNumber, plural } from "../../ui/format";
  import Load from "../../ui/Load.svelte";
  import PageHeader from "../../ui/PageHeader.svelte";
  import { Resource } from "../../ui/resource.svelte";
  import Segmented from "../../ui/Segmented.svelte";
  import Table from "../../ui/Table.svelte";
  import type { Column } from "../../ui/types";
  import Samples from "./Samples.svelte";

  const STATES_BY_COLUMN = {
    Requested: ["asked"],
    Accepted: ["accepted", "delivered"],
    "Not delivered": ["failed", "bounced", "expired", "parked"],
    Unknown: ["unknown"],
    Skipped: ["suppressed", "cancelled", "superseded"],
  };
  const COLUMNS = ["Template", ...Object.keys(STATES_BY_COLUMN).map((label): Column => ({ label, align: "end" }))];

  const storedRange = sessionStorage.getItem("range") ?? "";
  let range = $state(MINUTES_BY_RANGE.has(storedRange) ? storedRange : "7d");
  $effect(() => sessionStorage.setItem("range", range));

  const selected = $derived(router.query.template ?? router.params[0]);
  const counters = new Resource(
    async () => mergeCounters((await readCounterHistory(MINUTES_BY_RANGE.get(range) ?? 0)).steps),
    () => 10,
  );

  /** The tenant's own templates are first. One that overrides a folder template shares its row. */
  async function load(): Promise<{ name: string; folder?: FolderTemplate }[]> {
    const [inFolder, all] = await Promise.all([listFolderTemplates(), listTemplates(Infinity)]);
    const stored = all.filter(({ name }) => !inFolder.some((template) => template.name === name));
    return [...stored, ...inFolder.map((folder) => ({ name: folder.name, folder }))];
  }
</script>

<PageHeader description="Requests and the first outcome of their deliveries, in all tenants.">
  {#snippet actions()}<Segmented
      label="Time range"
      options={[...MINUTES_BY_RANGE.keys()]}
      bind:value={range}
    />{/snippet}
</PageHeader>
{#if counters.error}<ErrorState message={counters.error.message} onretry={counters.reload} />{/if}
<Load from={load}>
  {#snippet children(templates)}
    {const template = $derived(templates.find(({ name }) => name === selected)?.folder)}
    <Table
      label="Template usage"
      columns={COLUMNS}
      rows={templates}
      key={({ name }) => name}
      isSelected={({ name }) => name === template?.name}
      empty="No templates"
      clickable
    >
      {#snippet row({ name, folder })}
        <td>
          <a href={folder ? linkWithQuery("templates", { template: name }) : link("editor", name)}>{name}</a>
          {#if folder?.lint.length}
            <Badge tone={folder.lint.some(({ level }) => level === "error") ? "danger" : "warning"}>
              {plural(folder.lint.length, "lint finding")}
            </Badge>
          {/if}
        </td>
        {#each Object.entries(STATES_BY_COLUMN) as [column, states] (column)}
          {const count = $derived(
            sumCounters(counters.value ?? {}, ...states.map((state) => `template/${name}/${state}`)),
          )}
          <td class={{ muted: !count }}>{counters.hasLoaded ? formatNumber(count) : "–"}</td>
        {/each}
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
