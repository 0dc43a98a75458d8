<!-- A run step by step, with links to its notifications, its batch and its trigger. -->
<script lang="ts">
  import { cancelRuns, readRun, testedWorkflow, type Run } from "../api/workflows";
  import { link, router } from "../shell/router.svelte";
  import { can } from "../shell/session.svelte";
  import ActionButton from "../ui/ActionButton.svelte";
  import Card from "../ui/Card.svelte";
  import CopyId from "../ui/CopyId.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import { plural } from "../ui/format";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Time from "../ui/Time.svelte";
  import EventButton from "./EventButton.svelte";
  import { isAhead, recipientTitle, workflowLink, workflowTitle } from "./labels";
  import RunActions from "./RunActions.svelte";
  import State from "./State.svelte";
  import StepIcon from "./StepIcon.svelte";
  import StepSentence from "./StepSentence.svelte";

  let { id }: { id: string } = $props();
</script>

<Load from={async () => ({ run: await readRun(id) })} every={3}>
  {#snippet children({ run }: { run?: Run })}
    {#if run}
      <PageHeader
        title="{workflowTitle(run.workflow)}, for {recipientTitle(run)}"
        back={{ label: "Back to the trigger", href: link("trigger", run.trigger) }}
      >
        {#snippet badges()}<State of={run.state} />{/snippet}
        {#snippet actions()}
          {#if testedWorkflow(run.workflow) && !run.ended_at}
            <ActionButton
              label="Stop test"
              permission={can("edit") ? "edit" : "operate"}
              description="Cancels this person’s unfinished tests of the workflow."
              reason="a test"
              run={(options) => cancelRuns(run.workflow, { cancel_key: "test", recipients: [run.recipient] }, options)}
            />
          {/if}
        {/snippet}
      </PageHeader>
      <div class="split">
        <Card title="Steps">
          <ol class="run-steps bare">
            {#if run.items.length}
              <li>
                <StepIcon kind="batch" />
                <div>
                  <p>Continues a batch of {plural(run.items.length, "item")}</p>
                  <p class="batch-items">
                    {#each run.items as item, index (item)}<a href={link("run", item)}>Item {index + 1}</a>{/each}
                  </p>
                </div>
              </li>
            {/if}
            {#each run.steps as step (step.name)}
              <li class={{ ahead: isAhead(step) }}>
                <StepIcon kind={step.kind} />
                <div>
                  <p><StepSentence {step} /></p>
                  {#if step.notification}<a href={link("notification", step.notification)}>
                      Open the notification
                    </a>{/if}
                  {#if step.outcome === "merged" && run.merged_into}
                    <a href={link("run", run.merged_into)}>Open the batch</a>
                  {/if}
                  {#if run.continued_in?.length && step === run.steps.at(-1)}
                    <p class="batch-items">
                      {#each run.continued_in as next, index (next)}<a href={link("run", next)}>
                          Follow item {index + 1}
                        </a>{/each}
                    </p>
                  {/if}
                  {#if step.event && step.outcome === "waiting"}
                    <div class="row">
                      <EventButton name={run.workflow} events={[step.event]} recipient={run.recipient} />
                    </div>
                  {/if}
                  {#if step.outcome === "failed" && run.state === "failed"}
                    <div class="row"><RunActions {run} /></div>
                  {/if}
                </div>
                {#if !isAhead(step)}<State of={step.outcome} />{/if}
              </li>
            {/each}
          </ol>
        </Card>
        <Card title="Details">
          <dl class="facts">
            <dt>Workflow</dt>
            <dd><a href={workflowLink(run.workflow)}>{workflowTitle(run.workflow)}</a></dd>
            <dt>Trigger</dt>
            <dd><a class="mono" href={link("trigger", run.trigger)}>{run.trigger}</a></dd>
            <dt>Started</dt>
            <dd><Time at={run.started_at} exact /></dd>
            {#if run.ended_at}<dt>Ended</dt>
              <dd><Time at={run.ended_at} exact /></dd>{/if}
            {#if run.error}<dt>Error</dt>
              <dd><code>{run.error.code}</code></dd>{/if}
            {#if run.redrives}<dt>Redriven</dt>
              <dd>{plural(run.redrives, "time")}</dd>{/if}
            <dt>Id</dt>
            <dd><CopyId value={run.id} /></dd>
            <dt>Version</dt>
            <dd><code>{run.version}</code></dd>
          </dl>
        </Card>
      </div>
    {:else}
      <PageHeader />
      <EmptyState title="Run not found">
        {router.owner} has no such run. It may be another tenant's, or no longer on record.
      </EmptyState>
    {/if}
  {/snippet}
</Load>
