<!-- The first rows that have a problem. `total` is the number of all such rows. -->
<script lang="ts">
  import type { RowProblem } from "../api/broadcasts";
  import Card from "../ui/Card.svelte";
  import { formatNumber } from "../ui/format";
  import Table from "../ui/Table.svelte";
  import { fieldName, problemText } from "./problems";

  let { title, problems = [], total = 0 }: { title: string; problems?: RowProblem[]; total?: number } = $props();
  const hasFields = $derived(problems.some(({ field }) => field));
</script>

{#if problems.length}
  <Card
    {title}
    description={total > problems.length ? `The first ${problems.length} of ${formatNumber(total)}.` : undefined}
    plain
  >
    <Table
      label={title}
      columns={[{ label: "Row", width: "110px" }, ...(hasFields ? ["Field"] : []), "Problem"]}
      rows={problems}
    >
      {#snippet row(problem)}
        <td class="nowrap">{problem.line ? `Row ${problem.line}` : "All rows"}</td>
        {#if hasFields}<td>{fieldName(problem) ?? "–"}</td>{/if}
        <td>{problemText(problem)}</td>
      {/snippet}
    </Table>
  </Card>
{/if}

<style>
  td:not(:first-child) {
    min-width: 110px;
    overflow-wrap: anywhere;
  }
</style>
