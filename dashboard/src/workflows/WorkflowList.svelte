<script lang="ts">
  import WorkflowIcon from "@lucide/svelte/icons/workflow";
  import { readEngagement } from "../api/engagement";
  import { listWorkflows, type DraftSummary, type Workflow } from "../api/workflows";
  import PromoteButton from "../promote/PromoteButton.svelte";
  import { link } from "../shell/router.svelte";
  import { can } from "../shell/session.svelte";
  import ActorName from "../ui/ActorName.svelte";
  import Badge from "../ui/Badge.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import { formatNumber } from "../ui/format";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import { Resource } from "../ui/resource.svelte";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";
  import { kindOf } from "./definition/tree";
  import NewWorkflow from "./NewWorkflow.svelte";
  import StepIcon from "./StepIcon.svelte";

  interface Row {
    name: string;
    live?: Workflow;
    draft?: DraftSummary;
  }

  const week = new Resource(() => readEngagement({ range: "7d" }));

  async function load(): Promise<Row[]> {
    const { data, drafts } = await listWorkflows();
    const names = new Set([...data, ...drafts].map(({ name }) => name));
    return [...names].sort().map((name) => ({
      name,
      live: data.find((live) => live.name === name),
      draft: drafts.find((draft) => draft.name === name),
    }));
  }
</script>

<PageHeader>
  {#snippet actions()}<PromoteButton /><NewWorkflow />{/snippet}
</PageHeader>
<Load from={load}>
  {#snippet children(rows: Row[])}
    <Table
      label="Workflows"
      columns={[
        { label: "Workflow", width: "38%" },
        { label: "Steps", phone: "full" },
        { label: "Sent in 7 days", align: "end" },
        "Changed",
      ]}
      {rows}
      clickable
    >
      {#snippet row({ name, live, draft }: Row)}
        {const { updated_at, updated_by } = $derived<Partial<DraftSummary>>(draft ?? live ?? {})}
        <td>
          <a href={link(live || !can("edit") ? "workflows" : "edit-workflow", name)}>{name}</a>
          {#if draft}<Badge tone="info">{live ? "Unpublished changes" : "Draft"}</Badge>{/if}
          {#if live?.problems}<Badge tone="danger">Has problems</Badge>{:else if live}<Badge tone="success">
              Live
            </Badge>{/if}
          <small>{live?.definition.description}</small>
        </td>
        <td>
          <ol class="step-chain bare">
            {#each live?.definition.steps ?? [] as step (step.name)}<li>
                <StepIcon kind={kindOf(step)} />{step.name}
              </li>{:else}<li class="muted">Not published yet</li>{/each}
          </ol>
        </td>
        <td>{week.value ? formatNumber(week.value.workflows.find((row) => row.name === name)?.totals.sent) : "–"}</td>
        <td>
          {#if updated_at}<Time at={updated_at} /><small><ActorName id={updated_by ?? ""} /></small>{:else}<small>
              From the folder
            </small>{/if}
        </td>
      {/snippet}
      {#snippet empty()}
        <EmptyState icon={WorkflowIcon} title="No workflows yet">
          A workflow sends, waits, branches and batches in steps. Editors can start from a ready one.
        </EmptyState>
      {/snippet}
    </Table>
  {/snippet}
</Load>
