<!-- The first rows' messages, as their recipients would see them. They are rendered once, because that can be audited. -->
<script lang="ts">
  import { onMount } from "svelte";
  import type { Samples } from "../api/broadcasts";
  import { toApiError } from "../api/errors";
  import Card from "../ui/Card.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import MessageView from "../ui/MessageView.svelte";
  import Segmented from "../ui/Segmented.svelte";
  import Skeleton from "../ui/Skeleton.svelte";

  let { title, load, empty }: { title: string; load: () => Promise<Samples>; empty: string } = $props();

  let sample = $state.raw<Samples>();
  let problem = $state("");
  let position = $state("0");

  const rows = $derived(sample?.data ?? []);
  const row = $derived(rows[Number(position)]);
  const options = $derived(
    rows.map(({ line }, index) => ({
      value: `${index}`,
      label: line === null ? `Example ${index + 1}` : `Row ${line}`,
    })),
  );

  async function render() {
    problem = "";
    sample = await load().catch((error) => void (problem = toApiError(error).message));
  }
  onMount(render);
</script>

<Card {title} hint={sample?.masked ? "Names are samples, and other personal values are masked." : undefined}>
  {#snippet actions()}
    {#if rows.length > 1}<Segmented label="Row" {options} bind:value={position} />{/if}
  {/snippet}
  {#if problem}<ErrorState message={problem} onretry={render} />
  {:else if !sample}<Skeleton />
  {:else if row}<MessageView message={row.message} />
  {:else}<EmptyState title={empty} compact />{/if}
</Card>
