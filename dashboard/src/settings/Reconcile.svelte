<!-- Starts reconciliations and lists their reports. The link can name a period, as two times in Unix milliseconds. -->
<script lang="ts">
  import Scale from "@lucide/svelte/icons/scale";
  import { get, request, type Page } from "../api/client";
  import { router } from "../shell/router.svelte";
  import ActionButton from "../ui/ActionButton.svelte";
  import Callout from "../ui/Callout.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Pager from "../ui/Pager.svelte";
  import Time from "../ui/Time.svelte";
  import ReconcileReport, { type Report } from "./ReconcileReport.svelte";

  interface Reports extends Page<Report> {
    /** Reconciliations that have not finished. `turn` starts with the node that runs one. */
    open: { from: number; until: number; turn?: [string, ...unknown[]] | null }[];
  }

  const HOUR_MS = 3_600_000;
  const [from = 0, until = 0] = router.params.map(Number);
  const hasPeriod = [from, until].every((time) => time > 0 && time < 1e14);
  let cursors = $state<string[]>([]);

  const toRfc3339 = (at: number) => new Date(at).toISOString().replace(/\.\d+/, "");
</script>

<PageHeader
  description="Checks that each notification was sent exactly once, by comparing all tenants' records with their attempts, their receipts and the providers' logs. It changes nothing."
>
  {#snippet actions()}
    <ActionButton
      variant="primary"
      label={hasPeriod ? "Reconcile this period" : "Reconcile a period"}
      description="A node with the scheduler role runs it, using the provider logs in its configuration."
      reason="a reconciliation"
      fields={[
        { name: "from", label: "From (UTC)", value: toRfc3339(hasPeriod ? from : Date.now() - HOUR_MS) },
        {
          name: "until",
          label: "Until (UTC)",
          hint: "Leave it empty for now.",
          value: hasPeriod ? toRfc3339(until) : "",
          optional: true,
        },
      ]}
      run={(confirmation, body) => request("POST", "/admin/api/reconcile", { ...confirmation, body }).then(() => "")}
    />
  {/snippet}
</PageHeader>
{#if hasPeriod}
  <Callout tone="warning">
    Records from <Time at={from} exact /> to <Time at={until} exact /> may be lost. A message that was sent and then lost
    appears only in its provider's log. For logs that no node has, run
    <code>belfry reconcile --from {toRfc3339(from)} --until {toRfc3339(until)} --log PROVIDER=FILE</code>
  </Callout>
{/if}
<Load from={() => get<Reports>("/admin/api/reconcile", { cursor: cursors.at(-1) })} every={2}>
  {#snippet children({ open, data, next_cursor })}
    {#each open as { from, until, turn }, index (index)}
      <Callout title={turn ? `Running on ${turn[0]}` : "Waiting for a node"}>
        <Time at={from} exact /> to <Time at={until} exact />
      </Callout>
    {/each}
    {#each data as report (report.id)}<ReconcileReport {report} />
    {:else}
      <EmptyState icon={Scale} title="No reports yet">
        Set <code>reconcile.interval</code> to run them on a schedule.
      </EmptyState>
    {/each}
    <Pager bind:cursors next={next_cursor} />
  {/snippet}
</Load>
