<script lang="ts">
  import { MINUTES_BY_RANGE } from "../api/history";
  import { readOutcomes } from "../api/outcomes";
  import { live } from "../shell/live.svelte";
  import { navigate, router, withQuery } from "../shell/router.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import { Resource } from "../ui/resource.svelte";
  import Segmented from "../ui/Segmented.svelte";
  import Charts from "./Charts.svelte";
  import Events from "./Events.svelte";
  import FirstSteps from "./FirstSteps.svelte";
  import { readNamedHistory } from "./history";
  import Issues from "./Issues.svelte";

  const range = $derived.by(() => {
    const requested = router.query.range ?? router.params[0] ?? "";
    return MINUTES_BY_RANGE.has(requested) ? requested : "1h";
  });
  const every = $derived(range === "1h" ? 10 : 60);
  const history = new Resource(
    () => readNamedHistory(MINUTES_BY_RANGE.get(range) ?? 60),
    () => every,
  );

  const selectRange = (range: string) => navigate(withQuery({ range }), { replace: true });
</script>

<PageHeader>
  {#snippet actions()}
    <Segmented label="Time range" options={[...MINUTES_BY_RANGE.keys()]} bind:value={() => range, selectRange} />
  {/snippet}
</PageHeader>
{#if live.isReady}<Issues {range} />{:else}<small aria-busy="true">Checking for issues…</small>{/if}
<FirstSteps />
<Load from={() => readOutcomes(range)} {every}>
  {#snippet children(outcomes)}<Charts {outcomes} marks={history.value?.marks ?? []} />{/snippet}
</Load>
{#if history.error}<ErrorState message={history.error.message} onretry={history.reload} />{/if}
{#if history.value}<Events history={history.value} />{/if}
