<!-- A broadcast's results: how many messages were sent, and which shares of them were opened, clicked and so on. -->
<script lang="ts">
  import type { Broadcast } from "../api/broadcasts";
  import { listClasses } from "../api/categories";
  import { readEngagement } from "../api/engagement";
  import { broadcastSend } from "../engagement/sends";
  import Button from "../ui/Button.svelte";
  import Card from "../ui/Card.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import { formatNumber, plural } from "../ui/format";
  import { Resource } from "../ui/resource.svelte";
  import Skeleton from "../ui/Skeleton.svelte";
  import Stat from "../ui/Stat.svelte";
  import { ratesOf } from "./rates";
  import { countOf, type ResultCounter } from "./results.svelte";

  let { broadcast, counter }: { broadcast: Broadcast; counter: ResultCounter } = $props();

  const POLL_SECONDS = 3;

  const id = $derived(broadcast.id);
  const results = $derived(counter.results.value);
  const { accepted } = $derived(broadcast.progress);
  const unsent = $derived(accepted - (results?.totals?.sent ?? accepted));
  const category = $derived(results?.category ?? broadcast.class);
  const figures = new Resource(
    () => readEngagement({ range: "90d", broadcast: id }),
    () => POLL_SECONDS,
  );
  const settings = new Resource(() => Promise.all([broadcastSend(category), listClasses()]));

  const counts = $derived(figures.value?.totals);
  const rates = $derived.by(() => {
    const [send, choices] = settings.value ?? [];
    return counts && send ? ratesOf(counts, send, choices?.confirmed_channels ?? []) : [];
  });
  const failed = $derived([counter.results, figures, settings].find(({ error }) => error));
</script>

<Card plain title="Results">
  {#if failed?.error}<ErrorState message={failed.error.message} onretry={failed.reload} />{/if}
  {#if results}
    <div class="stats">
      <!-- The rates are shares of this count. It outlasts the records, which an erasure or their expiry deletes. -->
      <Stat
        label="Sent"
        value={formatNumber(counts?.sent || (results.totals ?? results).sent)}
        note={results.unknown ? `${formatNumber(results.unknown)} more may have arrived` : undefined}
      />
      {#each rates as rate (rate.label)}<Stat {...rate} />{/each}
      {#if results.waiting}<Stat
          label="Waiting"
          value={formatNumber(results.waiting)}
          note="Queued or scheduled"
        />{/if}
      {#if results.missed}
        <Stat label="Missed" value={formatNumber(results.missed)} note="Failed, bounced or blocked" tone="danger" />
      {/if}
    </div>
    {#if results.next_cursor}
      <p class="row muted">
        {#if unsent > 0}Of all {plural(accepted, "message")}, {formatNumber(unsent)} were not sent, or not yet.{/if}
        Waiting and missed messages are counted among the latest {plural(countOf(results), "message")}.
        {#if counter.countsAll}{formatNumber(counter.countedSoFar)} counted so far…
        {:else}<Button size="sm" onclick={counter.countAll}>Count all</Button>{/if}
      </p>
    {/if}
  {:else if !failed}<Skeleton />{/if}
</Card>
