<!-- The last step: a preview, a dry run, and the start. -->
<script lang="ts">
  import Send from "@lucide/svelte/icons/send";
  import { onMount, untrack } from "svelte";
  import { renderSample, type AudienceNotes, type Broadcast } from "../api/broadcasts";
  import { router } from "../shell/router.svelte";
  import Button from "../ui/Button.svelte";
  import Callout from "../ui/Callout.svelte";
  import Card from "../ui/Card.svelte";
  import Checkbox from "../ui/Checkbox.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import { formatDuration, formatNumber, plural } from "../ui/format";
  import Progress from "../ui/Progress.svelte";
  import Sentence from "../ui/Sentence.svelte";
  import Skeleton from "../ui/Skeleton.svelte";
  import Stat from "../ui/Stat.svelte";
  import { startBroadcast } from "./actions";
  import AudienceSummary from "./AudienceSummary.svelte";
  import ConsentTable from "./ConsentTable.svelte";
  import { DryRunner } from "./dry-run.svelte";
  import DryRunWarnings from "./DryRunWarnings.svelte";
  import { isLater, preparing } from "./labels";
  import RowProblems from "./RowProblems.svelte";
  import Sample from "./Sample.svelte";
  import SendTime from "./SendTime.svelte";
  import Settings from "./Settings.svelte";
  import UploadWarnings from "./UploadWarnings.svelte";

  let { broadcast, notes, onback }: { broadcast: Broadcast; notes?: AudienceNotes; onback: () => void } = $props();

  const COUNTS = [
    ["sms_segments", "SMS segments"],
    ["quiet", "Will wait for quiet hours"],
    ["capped", "Over a frequency cap"],
    ["scheduled", "Scheduled for later"],
    ["gaps", "Will show a gap"],
    ["suppressed", "Opted out or suppressed"],
    ["repeats", "Duplicates"],
    ["conflicting", "Conflict with an earlier row"],
    ["no_address", "No address"],
    ["refused", "Rejected"],
  ] as const;

  const dryRun = new DryRunner(
    untrack(() => broadcast.id),
    router.owner,
  );
  onMount(() => {
    void dryRun.run();
    return dryRun.stop;
  });

  let acceptsDoubts = $state(false);

  const { result } = $derived(dryRun);
  const { rows = 0, canary } = $derived(broadcast);
  const sendsNothing = $derived(!!result && !result.next_cursor && !result.sendable);
  const durationMs = $derived(result?.duration_ms ? (result.duration_ms * rows) / result.rows : 0);
  const connectionsMs = $derived(
    result?.connection_limit ? (result.connection_limit.duration_ms * rows) / result.rows : 0,
  );
  const isUndecided = $derived(!!notes?.consent?.some(({ undecided }) => undecided));
  /** What the user has to accept before the start. */
  const doubts = $derived(
    [
      result?.unreachable_links && "nobody can unsubscribe",
      result?.ids_are_recipients && "these people’s preferences may not apply",
      notes?.damage && "the file looks damaged",
      notes?.warnings?.some(({ option }) => option) && "some rows are hidden or repeated",
      isUndecided && "some consent values are not understood",
      notes?.warnings?.some(({ line }) => !line) && "the rule may select the wrong people",
    ].filter(Boolean),
  );
  const isBlocked = $derived((!result && !dryRun.error) || sendsNothing || (doubts.length > 0 && !acceptsDoubts));
</script>

{#if notes}<UploadWarnings {notes} />{/if}
{#if result}<DryRunWarnings {result} {durationMs} />{/if}
{#each Object.values(dryRun.warnings) as text (text)}<Callout tone="warning"><Sentence {text} /></Callout>{/each}
{#if isUndecided}
  <Callout tone="warning" title="Some consent values are not understood">
    To decide about their rows, go back and upload the file again.
  </Callout>
{/if}
{#if notes?.recipients}<AudienceSummary id={broadcast.id} rule={notes.recipients} {rows} />{/if}
{#if notes?.consent?.length}<ConsentTable values={notes.consent} />{/if}
<div class="split">
  <Sample
    title="Preview"
    load={() => renderSample(broadcast.id, { why: preparing(broadcast.name) })}
    empty="None of the first rows can be sent"
  />
  <div class="stack">
    <Card title="Dry run">
      {#if result}
        <Stat
          label="Will be sent"
          value={formatNumber(result.sendable)}
          note={result.next_cursor
            ? `Of the first ${plural(result.rows, "row")}. There are ${formatNumber(rows)}.`
            : `Of ${plural(result.rows, "row")}`}
          plain
        />
        <Progress
          label="Share of the checked rows that will be sent"
          value={result.sendable}
          max={result.rows}
          tone="success"
        />
        <dl class="facts">
          {#each COUNTS.filter(([count]) => result[count]) as [count, label] (count)}
            <dt>{label}</dt>
            <dd>{formatNumber(result[count] ?? 0)}</dd>
          {/each}
          {#if broadcast.bad_rows}
            <dt>Skipped in the file</dt>
            <dd>{formatNumber(broadcast.bad_rows)}</dd>
          {/if}
          {#if result.connection_limit && connectionsMs >= Math.max(10_000, durationMs)}
            {const { provider, concurrent_calls } = $derived(result.connection_limit)}
            <dt>Sending takes</dt>
            <dd>
              About {formatDuration(connectionsMs)} on one node, if {provider} needs 100 ms for a message. Each node sends
              {formatNumber(concurrent_calls)} at a time. An operator can raise the provider's <code>connections</code>.
            </dd>
          {:else if durationMs >= 1000}
            <dt>Sending takes</dt>
            <dd>
              About {formatDuration(durationMs)}{#if result.rate_limited_by}, at the rate limit of {result.rate_limited_by}{/if}
            </dd>
          {/if}
          <SendTime {broadcast} />
          <Settings {broadcast} />
        </dl>
        {#if result.next_cursor && !dryRun.error}
          <Button onclick={() => (dryRun.isRunning ? dryRun.stop() : dryRun.run())}>
            {dryRun.isRunning ? "Stop checking" : "Check all rows"}
          </Button>
        {/if}
      {:else if !dryRun.error}<Skeleton />{/if}
      {#if dryRun.error}<ErrorState message={dryRun.error} onretry={() => dryRun.run()} />{/if}
    </Card>
    {#if sendsNothing}<Callout tone="danger">No row would be sent. Correct the audience or the message.</Callout>{/if}
    {#if doubts.length}<Checkbox
        label="{isLater(broadcast) ? 'Schedule' : 'Start'} although {doubts.join(' and ')}"
        bind:checked={acceptsDoubts}
      />{/if}
    <div class="row spread">
      <Button onclick={onback}>Back</Button>
      <Button variant="primary" icon={Send} disabled={isBlocked} onclick={() => startBroadcast(broadcast, result)}>
        {#if canary && canary < rows}{isLater(broadcast) ? "Schedule" : "Send"} a trial of {formatNumber(canary)}
        {:else}{isLater(broadcast) ? "Schedule" : "Start"} broadcast{/if}
      </Button>
    </div>
  </div>
</div>
{#if result}<RowProblems
    title="Rows that will not be sent"
    problems={result.problems}
    total={result.refused + result.no_address}
  />{/if}
<RowProblems title="Rows that will show a gap" problems={result?.gap_rows} total={result?.gaps} />

<style>
  .facts {
    grid-template-columns: auto minmax(0, 1fr);
    text-align: end;
    :global(dt) {
      text-align: start;
    }
  }
</style>
