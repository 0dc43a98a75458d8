<script lang="ts">
  import type { Recipient } from "../api/recipients";
  import { linkWithQuery } from "../shell/router.svelte";
  import Badge from "../ui/Badge.svelte";
  import { formatNumber } from "../ui/format";
  import Table from "../ui/Table.svelte";

  let { topics }: { topics: Recipient["topics"] } = $props();
</script>

<Table
  label="Topics"
  rows={topics.data}
  columns={["Topic", { label: "Status", align: "end", phone: "inline" }]}
  empty="No subscribed or muted topics"
>
  {#snippet row({ topic, title, brand, subscribed, muted })}
    <td>
      <a href={linkWithQuery("topics", { topic })}>{title ?? topic}</a><small>
        {[title && topic, brand && `in ${brand}`].filter(Boolean).join(" ")}
      </small>
    </td>
    <td>
      <div class="row">
        {#if muted}<Badge tone="warning">Muted</Badge>{/if}
        {#if subscribed}<Badge tone="success">Subscribed</Badge>{/if}
      </div>
    </td>
  {/snippet}
</Table>
{#if topics.has_more}<small>
    These are the first {formatNumber(topics.data.length)} topics. An export has all.
  </small>{/if}
