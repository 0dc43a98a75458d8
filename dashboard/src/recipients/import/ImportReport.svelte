<!-- What an import did with the rows. -->
<script lang="ts">
  import type { RowProblem } from "../../api/broadcasts";
  import type { ImportResult } from "../../api/imports";
  import RowProblems from "../../broadcasts/RowProblems.svelte";
  import Callout from "../../ui/Callout.svelte";
  import { capitalize, formatNumber, plural } from "../../ui/format";
  import Stat from "../../ui/Stat.svelte";
  import { withoutFlags } from "./columns";

  let { result }: { result: ImportResult } = $props();

  const { report, error } = $derived(result);
  const inWords = (problems: RowProblem[]): RowProblem[] =>
    problems.map(({ line, detail }) => ({ line, detail: capitalize(withoutFlags(detail)) }));
</script>

{#if error}
  <Callout tone="danger" title="The import stopped early" alert>
    <p>{capitalize(withoutFlags(error))}</p>
    <p>Some rows may have been stored. It is safe to import the whole file again.</p>
  </Callout>
{:else if report?.damaged}
  <Callout tone="warning" title="The file looks damaged" alert>Rows may have been missed. See the warnings.</Callout>
{:else if report}
  <Callout tone={report.invalid ? "warning" : "success"} title="The import has finished" alert>
    {plural(report.rows, "row was", "rows were")} read.
    {#if report.invalid}Correct the invalid ones, and import the file again.{/if}
  </Callout>
{/if}
{#if report}
  <div class="stats">
    <Stat label="Added" value={formatNumber(report.created)} />
    <Stat label="Updated" value={formatNumber(report.updated)} />
    <Stat label="Unchanged" value={formatNumber(report.unchanged)} />
    <Stat label="Opted out" value={formatNumber(report.opted_out)} />
    <Stat label="Skipped" value={formatNumber(report.skipped)} />
    <Stat label="Invalid" value={formatNumber(report.invalid)} tone={report.invalid ? "danger" : undefined} />
  </div>
  <RowProblems title="Invalid rows" problems={inWords(report.errors)} total={report.invalid} />
  <RowProblems
    title="Warnings"
    problems={inWords(report.warnings)}
    total={report.warnings.length + report.unlisted_warnings}
  />
{/if}
