<script lang="ts">
  import { Progress } from "bits-ui";
  import type { Tone } from "./types";

  let { label, value, max, tone = "info" }: { label: string; value: number; max: number; tone?: Tone } = $props();
  const total = $derived(Math.max(max, 1));
  const done = $derived(Math.min(value, total));
</script>

<Progress.Root value={done} max={total} aria-label={label}>
  {#snippet child({ props })}
    <div {...props} class="track" data-tone={tone}><i style:width="{(100 * done) / total}%"></i></div>
  {/snippet}
</Progress.Root>

<style>
  .track {
    min-width: 80px;
    height: 6px;
    overflow: hidden;
    border-radius: 3px;
    background: var(--selected);
  }
  i {
    display: block;
    height: 100%;
    border-radius: inherit;
    background: var(--tone);
    transition: width 0.3s;
    /* The tones are dark enough for text, which makes a bar look muddy. */
    [data-tone="success"] > & {
      background: var(--chart-2);
    }
    [data-tone="warning"] > & {
      background: var(--chart-4);
    }
  }
</style>
