<!-- How many messages a pause would hold, including the rows that broadcasts have not reached. -->
<script lang="ts">
  import type { Impact } from "../api/pauses";
  import { formatNumber, plural } from "../ui/format";

  let { impact, isEstimate }: { impact: Impact; isEstimate: boolean } = $props();
  const qualifier = $derived(impact.at_least ? "At least " : isEstimate && impact.unsent_rows ? "Up to " : "");
</script>

<b>{qualifier}{plural(impact.total, "message")} not sent yet</b>
{#if impact.broadcasts.length}
  <dl class="facts">
    <dt>Waiting in the queue</dt>
    <dd>{formatNumber(impact.held)}</dd>
    {#each impact.broadcasts as { id, name, unsent_rows } (id)}
      <dt>Unsent rows of {name}</dt>
      <dd>{formatNumber(unsent_rows)}</dd>
    {/each}
  </dl>
{/if}

<style>
  b {
    font-size: var(--text-lg);
  }
  dl {
    grid-template-columns: minmax(0, 1fr) auto;
    gap: 2px 16px;
    margin-top: 6px;
  }
  dd {
    font-variant-numeric: tabular-nums;
    text-align: end;
  }
</style>
