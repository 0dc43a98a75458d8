<!-- The first rows' messages, as their recipients would see them. They are rendered once, because that can be audited. -->
<script lang="ts">
  import { untrack } from "svelte";
  import type { Samples } from "../api/broadcasts";
  import { toApiError } from "../api/errors";
  import Card from "../ui/Card.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import MessageView from "../ui/MessageView.svelte";
  import Segmented from "../ui/Segmented.svelte";
  import Skeleton from "../ui/Skeleton.svelte";

  let { title, load, empty }: { title: string; load: () => Promise<Samples>; empty: string } = $props();

  let sample = $state.raw(untrack(() => load()));
  let position = $state("0");
  let isMasked = $state(false);
  $effect(
    () =>
      void sample.then(
        ({ masked }) => (isMasked = masked),
        () => {},
      ),
  );
</script>

<Card
  {title}
  hint={isMasked ? "Names are samples, and other personal values are masked. Recipients see their own." : undefined}
>
  {#snippet actions()}
    {#await sample.then( ({ data }) => data, () => [] ) then rows}
      {#if rows.length > 1}
        <Segmented
          label="Row"
          options={rows.map(({ line }, index) => ({
            value: `${index}`,
            label: line === null ? `Example ${index + 1}` : `Row ${line}`,
          }))}
          bind:value={position}
        />
      {/if}
    {/await}
  {/snippet}
  {#await sample}
    <Skeleton />
  {:then { data: rows }}
    {const row = $derived(rows[Number(position)])}
    {#if row}
      <MessageView message={row.message} />
    {:else}<EmptyState title={empty} compact />{/if}
  {:catch error}
    <ErrorState message={toApiError(error).message} onretry={() => (sample = load())} />
  {/await}
</Card>
