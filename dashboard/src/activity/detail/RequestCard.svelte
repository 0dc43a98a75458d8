<!-- What the caller asked for. Its values link to the notifications that share them. -->
<script lang="ts">
  import { isWaiting, type Names, type Notification } from "../../api/notifications";
  import { shortVersion } from "../../editor/templates/labels";
  import StopDialog from "../../pauses/StopDialog.svelte";
  import { link, linkWithQuery } from "../../shell/router.svelte";
  import Actions from "../../ui/Actions.svelte";
  import Card from "../../ui/Card.svelte";
  import { buttonFor } from "../../ui/confirm.svelte";
  import CopyId from "../../ui/CopyId.svelte";
  import { isMasked } from "../../ui/sample-names";
  import { nameOf } from "../labels";
  import { cancel } from "./actions";

  let { notification, names }: { notification: Notification; names?: Names } = $props();
  let isStopping = $state(false);

  const { template, workflow, group, asked_by, brand, category } = $derived(notification);
  const canCancel = $derived(isWaiting(notification) || notification.state === "sending");
</script>

{#snippet fact(label: string, text?: string, href?: string)}
  {#if text && !isMasked(text)}
    <dt>{label}</dt>
    <dd>
      {#if href}<a {href}>{text}</a>{:else}{text}{/if}
    </dd>
  {/if}
{/snippet}

<Card title="Request">
  {#snippet actions()}
    <Actions
      label="Actions for the request"
      size="sm"
      items={[
        canCancel && buttonFor(cancel(notification), "help"),
        !!group && { label: "Stop this group", permission: "operate", onselect: () => (isStopping = true) },
      ]}
    />
  {/snippet}
  <dl class="facts">
    <dt>Id</dt>
    <dd><CopyId value={notification.id} label="notification id" short /></dd>
    {@render fact("Requested by", asked_by && nameOf(names, asked_by), linkWithQuery("activity", { asked_by }))}
    {@render fact("Class", notification.class)}
    {#if category !== notification.class}{@render fact(
        "Category",
        category,
        linkWithQuery("activity", { category }),
      )}{/if}
    {@render fact(
      "Template",
      template && `${template.name} (${template.locale})`,
      linkWithQuery("activity", { template: template?.name }),
    )}
    {@render fact("Template version", template && shortVersion(template.version))}
    {@render fact("Brand", brand, linkWithQuery("activity", { brand }))}
    {@render fact("Recipient id", notification.recipient)}
    {@render fact("Reference", notification.reference)}
    {@render fact("Group", group && nameOf(names, group), linkWithQuery("activity", { group }))}
    {@render fact("Scope", notification.scope)}
    {#if workflow}{@render fact("Workflow", `${workflow.name}, step ${workflow.step}`, link("run", workflow.run))}{/if}
    {#each Object.entries( { ...notification.skipped_channels, ...workflow?.skipped_channels } ) as [channel, reason] (channel)}
      {@render fact("Not sent by", `${channel}: ${reason.replaceAll("_", " ")}`)}
    {/each}
    {@render fact("Event", notification.event_id)}
    {@render fact("Trace", notification.traceparent)}
    {#each notification.gathered ?? [] as item, index (index)}
      {@render fact(`Item ${index + 1}`, item, link("notification", item))}
    {/each}
    {#each Object.entries(notification.metadata ?? {}) as [name, value] (name)}
      {@render fact("Metadata", `${name}: ${typeof value === "string" ? value : JSON.stringify(value)}`)}
    {/each}
  </dl>
</Card>
{#if group && isStopping}
  <StopDialog
    target={{ what: "group", name: group, label: nameOf(names, group) }}
    onclose={() => (isStopping = false)}
  />
{/if}
