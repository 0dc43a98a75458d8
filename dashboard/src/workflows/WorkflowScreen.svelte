<!-- A workflow's steps with their counts, beside its triggers, how people react to its messages, and its API call. -->
<script lang="ts">
  import { countByStep, listTriggers, readDraft, readWorkflow, TOPIC_WORKFLOW } from "../api/workflows";
  import type { Trigger } from "../api/workflows";
  import WorkflowCall from "../calls/WorkflowCall.svelte";
  import Engagement from "../engagement/Engagement.svelte";
  import PromoteButton from "../promote/PromoteButton.svelte";
  import { link, router, withQuery } from "../shell/router.svelte";
  import { can } from "../shell/session.svelte";
  import Badge from "../ui/Badge.svelte";
  import Button from "../ui/Button.svelte";
  import Callout from "../ui/Callout.svelte";
  import Card from "../ui/Card.svelte";
  import { confirmAction } from "../ui/confirm.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import PagedTable from "../ui/PagedTable.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import { Resource } from "../ui/resource.svelte";
  import Skeleton from "../ui/Skeleton.svelte";
  import Tabs from "../ui/Tabs.svelte";
  import Time from "../ui/Time.svelte";
  import { cancelRunsAction } from "./cancel-runs";
  import { awaitedEvents } from "./definition/tree";
  import Diagram from "./Diagram.svelte";
  import EventButton from "./EventButton.svelte";
  import { describeSkipped } from "./labels";
  import Progress from "./Progress.svelte";
  import Sentence from "../ui/Sentence.svelte";
  import State from "./State.svelte";
  import TriggerButton from "./TriggerButton.svelte";

  let { name }: { name: string } = $props();

  const read = () => Promise.all([name === TOPIC_WORKFLOW ? undefined : readWorkflow(name), countByStep(name)]);
  const steps = new Resource(read, () => 3);
  const draft = new Resource(async () => name !== TOPIC_WORKFLOW && readDraft(name));
  const [workflow, counts] = $derived(steps.value ?? []);
  const showsEngagement = $derived(router.query.view === "engagement");
  const showsCall = $derived(router.query.view === "call");
</script>

{#if name === TOPIC_WORKFLOW}<PageHeader />
{:else}
  <PageHeader title={name} back={{ label: "All workflows", href: link("workflows") }}>
    {#snippet badges()}{#if draft.value}<Badge tone="info">Unpublished changes</Badge>{/if}{/snippet}
    {#snippet actions()}
      {#if workflow && can("operate")}<TriggerButton {workflow} /><EventButton
          {name}
          events={awaitedEvents(workflow.definition)}
        />{/if}
      {#if can("operate")}<Button onclick={() => confirmAction(cancelRunsAction(name))}>Cancel runs</Button>{/if}
      {#if workflow?.updated_at}<PromoteButton workflow={name} />{/if}
      <Button permission="edit" variant="primary" href={link("edit-workflow", name)}>Edit</Button>
    {/snippet}
  </PageHeader>
  <Tabs
    label="Views of {name}"
    tabs={[
      { label: "Runs", href: withQuery({ view: "" }), isCurrent: !showsEngagement && !showsCall },
      { label: "Engagement", href: withQuery({ view: "engagement" }), isCurrent: showsEngagement },
      { label: "API call", href: withQuery({ view: "call" }), isCurrent: showsCall },
    ]}
  />
{/if}
{#if showsEngagement}<Engagement workflow={name} />
{:else if showsCall}<WorkflowCall {name} hasChanges={!!draft.value} />
{:else}
  <div class="halves">
    <Card title="Steps" hint="Counts cover the runs that are still on record, of all versions." plain>
      {#if steps.error}<ErrorState message={steps.error.message} onretry={steps.reload} />{/if}
      {#if workflow?.problems}
        <Callout tone="danger" title="This workflow has problems">
          {#each workflow.problems as text (text)}<p><Sentence {text} /></p>{/each}
          <p>Correct them in the editor.</p>
        </Callout>
      {/if}
      {#if counts}<Diagram {name} {workflow} {counts} />{:else if !steps.error}<Skeleton />{/if}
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
{/if}
