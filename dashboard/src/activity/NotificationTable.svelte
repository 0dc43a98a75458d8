<!-- Notifications, one to a row. A row opens `NotificationPanel`, which the screen must include. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { findNames, type Names, type Notification } from "../api/notifications";
  import { shownState } from "./shown-state";
  import { router, withQuery } from "../shell/router.svelte";
  import { can } from "../shell/session.svelte";
  import ChannelIcon from "../ui/ChannelIcon.svelte";
  import { capitalize } from "../ui/format";
  import { Resource } from "../ui/resource.svelte";
  import StatusBadge from "../ui/StatusBadge.svelte";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";
  import { contextLabel, reasonLabel, recipientLabels, subjectLabel } from "./labels";
  import { summariesOf } from "./summaries.svelte";

  interface Props {
    rows: Notification[];
    /** Looked up if absent. */
    names?: Names;
    label?: string;
    empty?: string | Snippet;
  }

  let { rows, names: givenNames, label = "Notifications", empty }: Props = $props();

  const summaries = summariesOf(() => rows.map(({ id }) => id));
  const names = new Resource(async () => givenNames ?? findNames(rows.map(({ group }) => group)));

  const SELF_EXPLANATORY_STATES = ["scheduled", "queued", "sending", "accepted", "delivered"];

  /** Without a leading "Suppressed:" or the like, which the badge already says. */
  function causeOf({ state, deliveries }: Notification): string | undefined {
    const problems = deliveries.filter(({ state }) => !SELF_EXPLANATORY_STATES.includes(state));
    const problem = problems.find((delivery) => delivery.state === state) ?? problems[0];
    return problem && capitalize(reasonLabel(problem).replace(new RegExp(`^${state}(: |[.]$)`, "i"), ""));
  }
</script>

<div class="notifications stack" style:--gap="8px">
  <Table
    {label}
    {rows}
    {empty}
    clickable
    key={({ id }) => id}
    isSelected={({ id }) => id === router.query.open}
    columns={[
      { label: "Recipient", width: "27%" },
      { label: "Message", phone: "full" },
      { label: "Channel", width: "104px", phone: "inline" },
      { label: "Status", width: "26%", phone: "inline" },
      { label: "Time", width: "100px", align: "end", phone: "inline" },
    ]}
  >
    {#snippet row(notification)}
      {const summary = $derived(summaries.value?.[notification.id])}
      {const [recipient, otherName] = $derived(recipientLabels(notification, summary))}
      {const subject = $derived(subjectLabel(notification, summary, givenNames ?? names.value))}
      {const channels = $derived([...new Set(notification.deliveries.map(({ channel }) => channel))])}
      {const cause = $derived(causeOf(notification))}
      <td>
        <a class="truncate" href={withQuery({ open: notification.id })} title={recipient}>{recipient}</a>
        {#if otherName}<small class="truncate">{otherName}</small>{/if}
      </td>
      <td>
        <div class="truncate" title={subject}>{subject}</div>
        <small class="truncate">{contextLabel(notification, summary, givenNames ?? names.value)}</small>
      </td>
      <td>
        <div class="row">
          {#each channels as channel (channel)}<ChannelIcon {channel} labelled={channels.length === 1} />{/each}
        </div>
      </td>
      <td>
        <StatusBadge state={shownState(notification)} />
        {#if cause}<small class="cause" title={cause}>{cause}</small>{/if}
      </td>
      <td class="muted"><Time at={notification.created_at} /></td>
    {/snippet}
  </Table>
  {#if rows.length && summaries.error}
    <small>{can("operate") ? "Addresses and subjects" : "Names"} could not be loaded. {summaries.error.message}</small>
  {/if}
</div>

<style>
  a {
    display: block;
  }
  .cause {
    display: -webkit-box;
    overflow: hidden;
    overflow-wrap: anywhere;
    -webkit-box-orient: vertical;
    -webkit-line-clamp: 2;
    line-clamp: 2;
  }
  @media (min-width: 641px) {
    .notifications :global(table) {
      min-width: 780px;
      table-layout: fixed;
    }
    .notifications td {
      height: 56px;
    }
  }
  @media (max-width: 640px) {
    .cause {
      display: none;
    }
    td:last-child {
      margin-left: auto;
    }
  }
</style>
