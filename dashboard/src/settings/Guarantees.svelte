<!-- Shows docs/guarantees.md, which the fault-injection tests generate. It has only headings, paragraphs, lists and tables. -->
<script lang="ts">
  import { get } from "../api/client";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Table from "../ui/Table.svelte";

  /** Splits Markdown into blocks of plain text, without its title. */
  const blocksOf = (markdown: string) =>
    markdown
      .replace(/<!--.*?-->|[*`]/gs, "")
      .replace(/^# .*$/m, "")
      .replace(/\[(.*?)\]\(.*?\)/g, "$1")
      .split(/\n\n+|\n(?=- )/)
      .map((block) => block.trim())
      .filter(Boolean);

  const cellsOf = (table: string) =>
    table.split("\n").map((line) =>
      line
        .split("|")
        .slice(1, -1)
        .map((cell) => cell.trim() || "–"),
    );
</script>

<PageHeader />
<Load from={() => get<string>("/admin/api/guarantees")}>
  {#snippet children(markdown)}
    <div class="stack" style:--gap="10px">
      {#each blocksOf(markdown) as block, index (index)}
        {#if block.startsWith("|")}
          {const [columns = [], , ...rows] = $derived(cellsOf(block))}
          <Table label={columns.join(", ")} {columns} {rows}>
            {#snippet row(cells)}{#each cells as cell, column (column)}<td>{cell}</td>{/each}{/snippet}
          </Table>
        {:else if block.startsWith("#")}<h2>{block.replace(/^#+/, "")}</h2>
        {:else}<p class={{ item: block.startsWith("- ") }}>{block.replace(/^- /, "")}</p>{/if}
      {/each}
    </div>
  {/snippet}
</Load>

<style>
  h2 {
    margin-top: 18px;
    font-size: var(--text-lg);
  }
  p {
    max-width: 780px;
  }
  .item {
    display: list-item;
    margin-left: 20px;
  }
</style>
