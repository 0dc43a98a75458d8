<!-- A trigger's status, who was left out, and its runs. -->
<script lang="ts">
  import { request } from "../api/client";
  import type { Schemas } from "../api/schema";
  import { listTriggerRuns, readTrigger, testedWorkflow, type Trigger } from "../api/workflows";
  import { link, router, withQuery } from "../shell/router.svelte";
  import ActionButton from "../ui/ActionButton.svelte";
  import ActorName from "../ui/ActorName.svelte";
  import Callout from "../ui/Callout.svelte";
  import Card from "../ui/Card.svelte";
  import type { Confirmation } from "../ui/confirm.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import { plural } from "../ui/format";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import { personLabel } from "../ui/sample-names";
  import Tabs from "../ui/Tabs.svelte";
  import Time from "../ui/Time.svelte";
  import { describeSkipped, workflowLink, workflowTitle } from "./labels";
  import Progress from "./Progress.svelte";
  import RunList from "./RunList.svelte";
  import State from "./State.svelte";
  import UnreachedList from "./UnreachedList.svelte";

  let { id }: { id: string } = $props();
  let revealedData = $state("");
  const showsUnreached = $derived(router.query.view === "unreached");

  const timesOf = (trigger: Trigger) => ({
    Triggered: trigger.created_at,
    "Scheduled for": trigger.state !== "scheduled" && trigger.start_at,
    Cancelled: trigger.cancelled_at,
  });
  const factsOf = (trigger: Trigger) => ({
    Topics: trigger.topics.join(", "),
    Actor: trigger.actor && personLabel(trigger.actor, trigger.id),
    Brand: trigger.brand,
    Sequence: trigger.sequence?.toString(),
    Id: trigger.id,
    Version: trigger.version,
  });

  async function reveal(confirmation: Confirmation): Promise<string> {
    const path = `/v1/triggers/${id}/data`;
    const { data, data_withheld } = await request<Schemas["TriggerData"]>("GET", path, confirmation);
    if (data_withheld)
      throw new Error("The data is never shown, because the workflow sends a code or keeps no content.");
    revealedData = JSON.stringify(data, null, 2);
    return "";
  }
</script>

<Load from={async () => ({ trigger: await readTrigger(id) })} every={3}>
  {#snippet children({ trigger }: { trigger?: Trigger })}
    {#if trigger}
      {const { invalid_recipients, empty_topics } = $derived(trigger.skipped)}
      <PageHeader
        title="Trigger of {workflowTitle(trigger.workflow)}"
        back={{ label: "Back to the workflow", href: workflowLink(trigger.workflow) }}
      />
      <div class="split">
        <div class="stack">
          {#if trigger.superseded}
            <Callout tone="info" title="This trigger arrived too late">
              A newer trigger or a cancellation with its cancel key had already arrived, so it sent nothing.
            </Callout>
          {/if}
          <Card title={plural(trigger.runs_total, "run")} label="Progress">
            {#snippet actions()}<State of={trigger.state} />{/snippet}
            <div><Progress {trigger} /></div>
            <dl class="facts">
              {#if trigger.state !== "scheduled"}<dt>Left out</dt>
                <dd>{describeSkipped(trigger).join(", ") || "Nobody"}</dd>{/if}
              {#if empty_topics.length}<dt>Empty topics</dt>
                <dd>{empty_topics.join(", ")}</dd>{/if}
              {#if invalid_recipients.length}<dt>Invalid ids</dt>
                <dd>At index {invalid_recipients.join(", ")} of <code>to.recipients</code></dd>{/if}
              {#each Object.entries(trigger.invalid_profiles ?? {}) as [pointer, detail] (pointer)}
                <dt>Invalid profile</dt>
                <dd><code>{pointer}</code> {detail}</dd>
              {/each}
              {#if trigger.runs_without_address}<dt>No address</dt>
                <dd>{plural(trigger.runs_without_address, "run")}, for at least one step</dd>{/if}
            </dl>
          </Card>
          {#if testedWorkflow(trigger.workflow)}
            <small>
              If {router.environment} uses the <a href={link("outbox")}>outbox</a>, this test’s messages are there.
            </small>
          {/if}
          <Tabs
            label="Views of the trigger"
            tabs={[
              { label: "All runs", href: withQuery({ view: "" }), isCurrent: !showsUnreached },
              { label: "Not reached", href: withQuery({ view: "unreached" }), isCurrent: showsUnreached },
            ]}
          />
          {#if showsUnreached}<UnreachedList triggerId={id} />
          {:else}<RunList load={(cursor) => listTriggerRuns(id, cursor)} shows={["recipient"]} empty="No runs." />{/if}
        </div>
        <Card title="Details">
          <dl class="facts">
            <dt>Workflow</dt>
            <dd><a href={workflowLink(trigger.workflow)}>{workflowTitle(trigger.workflow)}</a></dd>
            {#each Object.entries(timesOf(trigger)) as [label, at] (label)}
              {#if at}<dt>{label}</dt>
                <dd><Time {at} exact /></dd>{/if}
            {/each}
            {#if trigger.requested_by}<dt>By</dt>
              <dd><ActorName id={trigger.requested_by} /></dd>{/if}
            {#each Object.entries(factsOf(trigger)) as [label, value] (label)}
              {#if value}<dt>{label}</dt>
                <dd>{value}</dd>{/if}
            {/each}
          </dl>
          {#if revealedData}<h3>Data</h3>
            <pre>{revealedData}</pre>
          {:else}<div>
              <ActionButton
                label="Show the data"
                description="The data is message content, and may be personal."
                run={reveal}
              />
            </div>{/if}
        </Card>
      </div>
    {:else}
      <PageHeader />
      <EmptyState title="Trigger not found">
        {router.owner} has no such trigger. It may be another tenant's, or no longer on record.
      </EmptyState>
    {/if}
  {/snippet}
</Load>
