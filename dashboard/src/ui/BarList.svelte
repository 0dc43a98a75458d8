<!-- Counts with bars, which are scaled to the largest. -->
<script lang="ts" module>
  export interface Bar {
    label: string;
    count: number;
    /** A remark below the bar. */
    note?: string;
  }
</script>

<script lang="ts">
  import { formatNumber } from "./format";

  let { bars, empty = "None in this period" }: { bars: Bar[]; empty?: string } = $props();
  const largest = $derived(Math.max(1, ...bars.map(({ count }) => count)));
</script>

{#if bars.length}
  <ul class="bare">
    {#each bars as { label, count, note }, index (index)}
      <li>
        <div class="bar" style:--share="{(100 * count) / largest}%">
          <span class="truncate">{label}</span><b class={{ muted: !count }}>{formatNumber(count)}</b>
        </div>
        {#if note}<small>{note}</small>{/if}
      </li>
    {/each}
  </ul>
{:else}<small>{empty}</small>{/if}

<style>
  ul {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 4px;
    font-size: var(--text-sm);
  }
  .bar {
    display: flex;
    justify-content: space-between;
    gap: 12px;
    padding: 4px 10px;
    border-radius: var(--radius-sm);
    background: linear-gradient(
      to right,
      color-mix(in srgb, var(--chart-1) 16%, transparent) var(--share),
      transparent 0
    );
  }
  b {
    font-weight: 500;
    font-variant-numeric: tabular-nums;
  }
  li small {
    margin: 4px 10px 0;
    padding-top: 2px;
    border-top: 1px dashed var(--border-strong);
  }
</style>
