<!-- A broadcast that has been started: its results, and what it sends to whom and when. -->
<script lang="ts">
  import { untrack } from "svelte";
  import ActivityFeed from "../activity/ActivityFeed.svelte";
  import NotificationPanel from "../activity/NotificationPanel.svelte";
  import { renderMaskedSample, type Broadcast } from "../api/broadcasts";
  import { live } from "../shell/live.svelte";
  import { link, linkWithQuery } from "../shell/router.svelte";
  import { can, missingRole } from "../shell/session.svelte";
  import Button from "../ui/Button.svelte";
  import Callout from "../ui/Callout.svelte";
  import Card from "../ui/Card.svelte";
  import Disclosure from "../ui/Disclosure.svelte";
  import { formatDuration, formatNumber, formatPercent, plural, toMillis } from "../ui/format";
  import Progress from "../ui/Progress.svelte";
  import Counters from "./Counters.svelte";
  import Details from "./Details.svelte";
  import { canBeMoved, HALT_REASONS, isHeld, isUnderWay, statusOf, totalRows } from "./labels";
  import Rates from "./Rates.svelte";
  import { ResultCounter } from "./results.svelte";
  import RowProblems from "./RowProblems.svelte";
  import Sample from "./Sample.svelte";

  let { broadcast }: { broadcast: Broadcast } = $props();

  const { id, why, state: phase, progress, estimated_end } = $derived(broadcast);
  const counter = new ResultCounter(untrack(() => id));
  const group = $derived(counter.results.value?.group ?? id);
  const filters = $derived({ group });
  const total = $derived(totalRows(broadcast));
  const reason = $derived(why && HALT_REASONS[why]);
  const showsProgress = $derived(phase === "aborted" || (isUnderWay(broadcast) && !canBeMoved(broadcast)));
</script>

{#if reason}<Callout tone={why === "canary" ? "info" : "warning"}>{reason}</Callout>{/if}
{#if isHeld(broadcast)}
  <Callout tone="warning" title="A pause holds this broadcast's queued messages">
    {#if phase === "running"}Rows are still processed, and their messages wait in the queue.{/if}
    To send them, resume under <a href={link("pauses")}>Pauses</a>.
  </Callout>
{/if}
{#if progress.accepted}<Rates {broadcast} {counter} />{/if}
{#if showsProgress}
  <Card label="Progress">
    {#if phase === "aborted"}
      <p>
        <strong>{formatNumber(progress.walked)}</strong> <span class="muted">processed before it was cancelled</span>
      </p>
    {:else}
      <div class="row spread">
        <p>
          <strong>{formatNumber(progress.walked)}</strong>
          <span class="muted">of {plural(total, "row")} processed</span>
        </p>
        <span class="muted">
          {#if phase === "running" && estimated_end && !isHeld(broadcast)}
            About {formatDuration(Math.max(1000, toMillis(estimated_end) - live.snapshot.now))} left ·
          {/if}
          {formatPercent(progress.walked, total)}
        </span>
      </div>
      <Progress label="Rows processed" value={progress.walked} max={total} tone={statusOf(broadcast).tone} />
      {#if broadcast.rate_limited_by}<p class="muted">
          The remaining rows wait for the rate limit of the provider {broadcast.rate_limited_by}.
        </p>{/if}
    {/if}
  </Card>
{/if}
<div class="split overview">
  {#if can("broadcast")}
    <Sample title="Message" load={() => renderMaskedSample(id)} empty="No message is on record" />
  {:else}<Card title="Message">
      <p class="muted">The {missingRole("broadcast")} role can see the message and the audience.</p>
    </Card>{/if}
  <Details {broadcast} />
</div>
<Disclosure label="Advanced"><Counters {broadcast} {counter} /></Disclosure>
<RowProblems title="Rejected rows" problems={broadcast.refused} total={progress.refused + progress.differing} />
<RowProblems title="Rows skipped in the file" problems={broadcast.bad} total={broadcast.bad_rows} />
{#if progress.accepted}
  <Card title="Messages" plain>
    {#snippet actions()}
      <Button size="sm" href={linkWithQuery("activity", { group, state: "missed" })}>View failures</Button>
      <Button size="sm" href={linkWithQuery("activity", { group })}>Open in Activity</Button>
    {/snippet}
    <ActivityFeed {filters} empty="No messages found. Their records may have been deleted." />
  </Card>
  <NotificationPanel />
{/if}

<style>
  strong {
    font-size: 24px;
    font-variant-numeric: tabular-nums;
    letter-spacing: -0.02em;
  }
  .row {
    align-items: baseline;
  }
  /* In one column, the time and the audience come before the long message. */
  @media (max-width: 1100px) {
    .overview > :global(:last-child) {
      order: -1;
    }
  }
</style>
