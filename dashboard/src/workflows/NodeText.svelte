<!-- The icon, name and description of a step or the trigger in a diagram. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import type { StepKind } from "../api/workflows";
  import Sentence from "../ui/Sentence.svelte";
  import StepIcon from "./StepIcon.svelte";

  let { kind, lines, children }: { kind?: StepKind | "trigger"; lines: string[]; children: Snippet } = $props();
  const [summary = "", ...details] = $derived(lines);
</script>

{#if kind}<StepIcon {kind} />{/if}
<div class="node-text">
  <h3>{@render children()}</h3>
  <p>
    {#if kind === "trigger"}{summary}{:else}<Sentence text={summary} />{/if}
  </p>
  {#each details as text, index (index)}<small><Sentence {text} /></small>{/each}
</div>
