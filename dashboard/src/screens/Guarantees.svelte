<!-- The drill, and the page that the fault-injection tests write. -->
<script>
  import Drill from "../parts/Drill.svelte";
  import Load from "../parts/Load.svelte";
  import Table from "../parts/Table.svelte";
  import { app, get, link } from "../app.svelte.js";
  const isDrill = app.route[1] === "drill";
  const blocks = (page) =>
    page
      .replace(/<!--.*?-->|[*`]|^# .*?\n/gs, "")
      .replace(/\[(.*?)\]\(.*?\)/g, "$1")
      .split(/\n\n+|\n(?=- )/)
      .map((it) => it.trim());
  const cells = (block) =>
    block.split("\n").map((line) =>
      line
        .split("|")
        .slice(1, -1)
        .map((it) => it.trim() || "–"),
    );
</script>

<div class="row tabs">
  <a href={link("guarantees")} aria-current={!isDrill}>What is guaranteed</a><a
    href={link("guarantees", "drill")}
    aria-current={isDrill}
  >
    Watch a drill
  </a>
</div>
{#if isDrill}<Drill />{:else}<Load from={() => get("/admin/api/guarantees")}>
    {#snippet children(page)}{#each blocks(page) as block}
        {#if block.startsWith("|")}<Table heads={cells(block)[0]} rows={cells(block).slice(2)}>
            {#snippet row(all)}{#each all as cell}<td>{cell}</td>{/each}{/snippet}
          </Table>
        {:else if block.startsWith("#")}<h2>{block.replace(/^#+/, "")}</h2>{:else}<p>
            {block.replace(/^- /, "")}
          </p>{/if}{/each}{/snippet}
  </Load>{/if}
