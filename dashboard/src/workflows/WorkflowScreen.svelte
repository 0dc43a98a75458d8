<!-- A workflow's steps with their counts, beside its triggers. -->
<script lang="ts">
  import { countByStep, listTriggers, readWorkflow, TOPIC_WORKFLOW } from "../api/workflows";
  import type { StepCounts, Trigger, Workflow } from "../api/workflows";
  import { link } from "../shell/router.svelte";
  import Callout from "../ui/Callout.svelte";
  import Card from "../ui/Card.svelte";
  import Load from "../ui/Load.svelte";
  import PagedTable from "../ui/PagedTable.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Time from "../ui/Time.svelte";
  import Diagram from "./Diagram.svelte";
  import { describeSkipped } from "./labels";
  import Progress from "./Progress.svelte";
  import State from "./State.svelte";

  let { name }: { name: string } = $props();

  const read = () => Promise.all([name === TOPIC_WORKFLOW ? undefined : readWorkflow(name), countByStep(name)]);
</script>

{#if name === TOPIC_WORKFLOW}<PageHeader />
{:else}<PageHeader title={name} back={{ label: "All workflows", href: link("workflows") }} />{/if}
<div class="halves">
  <Card title="Steps" plain>
    <Load from={read} every={3}>
      {#snippet children([workflow, counts]: [Workflow | undefined, StepCounts[]])}
        {#if workflow?.problems}
          <Callout tone="danger" title="Invalid expression">
            {#each workflow.problems as text (text)}
              <p>
                {#each text.split("`") as part, index (index)}{#if index % 2}<code>
                      {part}
                    </code>{:else}{part}{/if}{/each}
              </p>
            {/each}
            <p>Store a corrected definition with <code>belfry workflows push</code>.</p>
          </Callout>
        {/if}
        <Diagram {name} {workflow} {counts} />
      {/snippet}
    </Load>
  </Card>
  <Card title="Triggers" plain>
    <PagedTable
      label="Triggers"
      clickable
      key={({ id }) => id}
      load={(cursor?: string) => listTriggers(name, cursor)}
      every={5}
      columns={["Triggered", "State", { label: "Runs", width: "50%", phone: "full" }]}
      empty="No triggers are on record."
    >
      {#snippet row(trigger: Trigger)}
        {const skipped = $derived(describeSkipped(trigger))}
        <td>
          <a href={link("trigger", trigger.id)}><Time at={trigger.created_at} /></a>
          <small class="truncate topics">{trigger.topics.join(", ")}</small>
        </td>
        <td><State of={trigger.state} /></td>
        <td>
          <Progress {trigger} />
          {#if skipped.length}<small>Left out: {skipped.join(", ")}</small>{/if}
        </td>
      {/snippet}
    </PagedTable>
  </Card>
</div>
