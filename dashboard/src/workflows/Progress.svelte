<!-- A trigger's runs by state, as a bar and in words. -->
<script lang="ts">
  import type { Trigger } from "../api/workflows";
  import { formatNumber, humanize } from "../ui/format";
  import Time from "../ui/Time.svelte";
  import type { Tone } from "../ui/types";
  import { toneOf } from "./labels";

  let { trigger }: { trigger: Trigger } = $props();

  const ORDER: Tone[] = ["success", "neutral", "danger", "info"];
  const position = (state: string) => ORDER.indexOf(toneOf(state));
  const runs = $derived(Object.entries(trigger.runs).sort(([one], [other]) => position(one) - position(other)));
</script>

<div class="run-bar" aria-hidden="true">
  {#each runs as [state, count] (state)}<i data-tone={toneOf(state)} style:flex-grow={count}></i>{/each}
</div>
<p class="legend">
  {#each runs as [state, count] (state)}
    <span data-tone={toneOf(state)}>{formatNumber(count)} {humanize(state)}</span>
  {:else}
    {#if trigger.state === "scheduled"}<span data-tone="info">Starts <Time at={trigger.start_at} exact /></span>
    {:else}No runs{trigger.state === "fanning_out" ? " yet" : ""}{/if}
  {/each}
</p>
