<!-- An audit entry's action in words, with names in place of ids, above the request as it was recorded. -->
<script lang="ts">
  import ActorName from "../ui/ActorName.svelte";
  import { capitalize } from "../ui/format";
  import { describeAction } from "./audit-actions";

  let { entry, status }: { entry: string; status?: number } = $props();

  const ID = /\b((?:brc|key)_[\da-f]+)\b/;

  const description = $derived(describeAction(entry, status));
</script>

{#if description}
  {#each description.split(ID) as part, index (index)}{#if index % 2}<ActorName id={part} />{:else}{part}{/if}{/each}
  <small class="mono wraps">{entry}</small>
{:else}{capitalize(entry)}{/if}
