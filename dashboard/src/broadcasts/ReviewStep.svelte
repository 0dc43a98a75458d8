<!-- The last step: a preview, a dry run, and the start. -->
<script lang="ts">
  import Send from "@lucide/svelte/icons/send";
  import { onMount, untrack } from "svelte";
  import type { AudienceNotes, Broadcast } from "../api/broadcasts";
  import { router } from "../shell/router.svelte";
  import Button from "../ui/Button.svelte";
  import Callout from "../ui/Callout.svelte";
  import Card from "../ui/Card.svelte";
  import Checkbox from "../ui/Checkbox.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import { formatNumber, plural } from "../ui/format";
  import Progress from "../ui/Progress.svelte";
  import Skeleton from "../ui/Skeleton.svelte";
  import Stat from "../ui/Stat.svelte";
  import { startBroadcast } from "./actions";
  import AudienceSummary from "./AudienceSummary.svelte";
  import ConsentTable from "./ConsentTable.svelte";
  import { DryRunner } from "./dry-run.svelte";
  import RowProblems from "./RowProblems.svelte";
  import Sample from "./Sample.svelte";
  import Settings from "./Settings.svelte";
  import UploadWarnings from "./UploadWarnings.svelte";

  let { broadcast, notes, onback }: { broadcast: Broadcast; notes?: AudienceNotes; onback: () => void } = $props();

  const COUNTS = [
    ["quiet", "Will wait for quiet hours"],
    ["capped", "Over a frequency cap"],
    ["scheduled", "Scheduled for later"],
    ["suppressed", "Opted out or suppressed"],
    ["repeats", "Duplicates"],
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
  const missing = $derived(result?.missing_variables ?? []);
  const isUndecided = $derived(!!notes?.consent?.some(({ undecided }) => undecided));
  /** What the user has to accept before the start. */
  const doubts = $derived(
    [
      notes?.damage && "the file looks damaged",
      isUndecided && "some consent values are not understood",
      notes?.warnings?.some(({ line }) => !line) && "the rule may select the wrong people",
    ].filter(Boolean),
  );
  const isBlocked = $derived((!result && !dryRun.error) || sendsNothing || (doubts.length > 0 && !acceptsDoubts));
</script>

{#if notes}<UploadWarnings {notes} />{/if}
{#each missing as variable (variable)}
  <Callout tone="warning" title="The template needs the variable “{variable}”">
    Rows without it are not sent. It can come from a column or the data for all rows; choose a stored recipient's
    attribute in the editor instead. To send to everyone, give it a fallback:
    <code>{`{{ ${variable}|default("…") }}`}</code>
  </Callout>
{/each}
{#if result?.missing_unsubscribe}
  <Callout tone="warning" title="The email has no visible unsubscribe link">
    Add a link to <code>belfry.unsubscribe_url</code> to the template, or write its body in Markdown, which adds one.
  </Callout>
{/if}
{#if isUndecided}
  <Callout tone="warning" title="Some consent values are not understood">
    To decide about their rows, go back and upload the file again.
  </Callout>
{/if}
{#if notes?.recipients}<AudienceSummary id={broadcast.id} rule={notes.recipients} {rows} />{/if}
{#if notes?.consent?.length}<ConsentTable values={notes.consent} />{/if}
<div class="split">
  <Sample {broadcast} />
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
            <dd>{formatNumber(result[count])}</dd>
          {/each}
          {#if broadcast.bad_rows}
            <dt>Skipped in the file</dt>
            <dd>{formatNumber(broadcast.bad_rows)}</dd>
          {/if}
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
    {#if doubts.length}<Checkbox label="Start although {doubts.join(' and ')}" bind:checked={acceptsDoubts} />{/if}
    <div class="row spread">
      <Button onclick={onback}>Back</Button>
      <Button variant="primary" icon={Send} disabled={isBlocked} onclick={() => startBroadcast(broadcast, result)}>
        {canary && canary < rows ? `Send a trial of ${formatNumber(canary)}` : "Start broadcast"}
      </Button>
    </div>
  </div>
</div>
{#if result}<RowProblems
    title="Rows that will not be sent"
    problems={result.problems}
    total={result.refused + result.no_address}
  />{/if}

<style>
  .facts {
    grid-template-columns: auto minmax(0, 1fr);
    text-align: end;
    :global(dt) {
      text-align: start;
    }
  }
</style>
