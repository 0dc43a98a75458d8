<!-- A label with a dot. The text carries the meaning, and the colour only repeats it. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import type { Tone } from "./types";

  let { tone = "neutral", dot = true, children }: { tone?: Tone; dot?: boolean; children: Snippet } = $props();
</script>

<span class={["badge", { dot }]} data-tone={tone}>{@render children()}</span>

<style>
  .badge {
    display: inline-flex;
    flex: none;
    align-items: center;
    gap: 6px;
    padding: 1px 8px;
    border-radius: var(--radius-sm);
    background: var(--tone-bg);
    color: var(--tone);
    font: 500 var(--text-xs) / 20px var(--font);
    white-space: nowrap;
  }
  .dot::before {
    content: "";
    width: 6px;
    height: 6px;
    border-radius: 50%;
    background: currentColor;
  }
</style>
