<!-- Each stage's count, and its share of the messages that can report it. -->
<script lang="ts">
  import type { Engagement } from "../api/engagement";
  import { formatOutcomeRate } from "../overview/labels";
  import { formatNumber } from "../ui/format";
  import { gapIn, rateBase, STAGES, type Send } from "./stages";

  let { figures, sends }: { figures: Engagement; sends: Send[] } = $props();

  const counts = $derived(figures.totals);
</script>

<ol class="bare" aria-label="Funnel">
  {#each STAGES as { stage, label, meaning, color } (stage)}
    {const gap = $derived(gapIn(stage, counts, sends))}
    {const count = $derived(counts[stage])}
    {const base = $derived(rateBase(stage, figures, sends))}
    <li title={meaning}>
      <span class="muted">{label}</span>
      <p>
        {#if gap}<span class="muted">{gap}</span>
        {:else}
          <strong>{formatNumber(count)}</strong>
          {#if stage !== "sent" && base}<span class="muted">
              {formatOutcomeRate(stage, count, base)}
              {#if stage !== "delivered"}of {formatNumber(base)}{/if}
            </span>{/if}
        {/if}
      </p>
      <div class={["track", { gap }]}>
        {#if count}<div
            style:height="{(100 * count) / Math.max(count, base)}%"
            style:background="var(--chart-{color})"
          ></div>{/if}
      </div>
    </li>
  {/each}
</ol>

<style>
  ol {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(120px, 1fr));
    gap: 0 10px;
    font-size: var(--text-sm);
  }
  li {
    display: grid;
    grid-row: span 3;
    grid-template-rows: subgrid;
    padding-bottom: 8px;
  }
  strong {
    display: block;
    font-size: var(--text-xl);
  }
  .track {
    display: grid;
    align-items: end;
    height: 88px;
    margin: 4px 0 6px;
    overflow: hidden;
    border-radius: var(--radius-sm);
    background: var(--hover);
    div {
      min-height: 2px;
    }
    &.gap {
      border: 1px dashed var(--border-strong);
      background: none;
    }
  }
</style>
