<!-- Pages of runs, each with the sentence of its latest step. -->
<script lang="ts">
  import type { Page } from "../api/client";
  import type { Run } from "../api/workflows";
  import { link } from "../shell/router.svelte";
  import PagedTable from "../ui/PagedTable.svelte";
  import Time from "../ui/Time.svelte";
  import { ACTIONS_COLUMN } from "../ui/types";
  import { isAhead, recipientTitle, workflowTitle } from "./labels";
  import RunActions from "./RunActions.svelte";
  import State from "./State.svelte";
  import StepSentence from "./StepSentence.svelte";

  interface Props {
    load: (cursor?: string) => Promise<Page<Run>>;
    /** The optional columns. */
    shows: ("workflow" | "recipient" | "actions")[];
    empty: string;
  }

  let { load, shows, empty }: Props = $props();

  const columns = $derived(
    [
      "Started",
      shows.includes("workflow") && "Workflow",
      shows.includes("recipient") && "Recipient",
      { label: "Latest step", phone: "full" as const },
      shows.includes("actions") && ACTIONS_COLUMN,
    ].filter((column) => column !== false),
  );

  const latestStep = ({ steps }: Run) => steps.findLast((step) => !isAhead(step)) ?? steps[0];
</script>

<PagedTable label="Runs" clickable key={({ id }) => id} {load} {columns} {empty} every={5}>
  {#snippet row(run: Run)}
    {const step = $derived(latestStep(run))}
    <td><a href={link("run", run.id)}><Time at={run.started_at} /></a></td>
    {#if shows.includes("workflow")}<td>{workflowTitle(run.workflow)}</td>{/if}
    {#if shows.includes("recipient")}<td>{recipientTitle(run)}</td>{/if}
    <td>
      <State of={run.state} />
      {#if run.steps.some(({ outcome }) => outcome === "no_address")}<State of="no_address" />{/if}
      {#if run.steps.some(({ outcome }) => outcome === "no_provider")}<State of="no_provider" />{/if}
      {#if step}<small><StepSentence {step} /></small>{/if}
    </td>
    {#if shows.includes("actions")}<td><div class="row"><RunActions {run} /></div></td>{/if}
  {/snippet}
</PagedTable>
