<script lang="ts">
  import WorkflowIcon from "@lucide/svelte/icons/workflow";
  import type { Page } from "../api/client";
  import { listWorkflows, type Workflow } from "../api/workflows";
  import { router } from "../shell/router.svelte";
  import ActorName from "../ui/ActorName.svelte";
  import Badge from "../ui/Badge.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";
  import { kindOf, workflowLink } from "./labels";
  import StepIcon from "./StepIcon.svelte";
</script>

<PageHeader description="The workflows that {router.owner} can trigger." />
<Load from={listWorkflows}>
  {#snippet children({ data }: Page<Workflow>)}
    <Table
      label="Workflows"
      columns={[{ label: "Workflow", width: "38%" }, { label: "Steps", phone: "full" }, "Changed"]}
      rows={data}
      clickable
    >
      {#snippet row({ name, definition, problems, updated_at, updated_by }: Workflow)}
        <td>
          <a href={workflowLink(name)}>{name}</a>
          {#if problems}<Badge tone="danger">Invalid expression</Badge>{/if}
          <small>{definition.description}</small>
        </td>
        <td>
          <ol class="step-chain">
            {#each definition.steps as step (step.name)}<li><StepIcon kind={kindOf(step)} />{step.name}</li>{/each}
          </ol>
        </td>
        <td>
          {#if updated_at}<Time at={updated_at} /><small><ActorName id={updated_by ?? ""} /></small>{:else}<small>
              From the folder
            </small>{/if}
        </td>
      {/snippet}
      {#snippet empty()}
        <EmptyState icon={WorkflowIcon} title="No workflows yet">
          A workflow sends, waits and batches in steps. Store one with <code>belfry workflows push</code>.
        </EmptyState>
      {/snippet}
    </Table>
  {/snippet}
</Load>
