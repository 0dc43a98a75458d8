<!-- What would have been sent, had there been a provider. Opening a message is audited. -->
<script lang="ts">
  import Inbox from "@lucide/svelte/icons/inbox";
  import { get, request, toApiError } from "../../api/client";
  import { link, router, withQuery } from "../../shell/router.svelte";
  import { can } from "../../shell/session.svelte";
  import ActionButton from "../../ui/ActionButton.svelte";
  import Badge from "../../ui/Badge.svelte";
  import Button from "../../ui/Button.svelte";
  import Callout from "../../ui/Callout.svelte";
  import ChannelIcon from "../../ui/ChannelIcon.svelte";
  import { channelLabel } from "../../ui/channels";
  import EmptyState from "../../ui/EmptyState.svelte";
  import ErrorState from "../../ui/ErrorState.svelte";
  import { plural } from "../../ui/format";
  import MessageView, { type RenderedMessage } from "../../ui/MessageView.svelte";
  import PageHeader from "../../ui/PageHeader.svelte";
  import { Resource } from "../../ui/resource.svelte";
  import SidePanel from "../../ui/SidePanel.svelte";
  import Skeleton from "../../ui/Skeleton.svelte";
  import Table from "../../ui/Table.svelte";
  import Time from "../../ui/Time.svelte";
  import NotificationPanel from "../NotificationPanel.svelte";
  import { summariesOf } from "../summaries.svelte";
  import { countFaults, emptyOutbox, simulateFailures, type Faults } from "./actions";

  interface OutboxRow {
    seq: number;
    at: number;
    channel: string;
    /** Masked. */
    to: string;
    notification: string;
    send_key: string;
    /** The template or the class, unless the notification has been deleted. */
    what: string | null;
    code: boolean;
    /** Whether the user sent it to themselves. */
    own_test: boolean;
  }

  const MAX_ROWS = 100;

  let known: OutboxRow[] = [];
  let opened = $state.raw<{ row: OutboxRow; to?: string; message?: RenderedMessage }>();

  /** The server reads whole messages for this list, so only new ones are requested. */
  async function load() {
    const before = known;
    const [newer, faults] = await Promise.all([
      get<OutboxRow[]>("/admin/api/outbox", { after: before[0]?.seq }),
      get<Faults>("/v1/outbox/misbehaviour"),
    ]);
    if (known === before && newer.length) known = [...newer, ...before].slice(0, MAX_ROWS);
    return { rows: known, faults };
  }

  const outbox = new Resource(load, () => 2);
  const rows = $derived(outbox.value?.rows ?? []);
  const faults = $derived(outbox.value?.faults);
  const summaries = summariesOf(() => rows.filter(({ what }) => what).map(({ notification }) => notification));

  async function open(row: OutboxRow) {
    opened = { row };
    const content = await request<{ to: string; message: RenderedMessage }>("POST", `/admin/api/outbox/${row.seq}`, {
      why: "opened in the outbox",
    }).catch((error) => ({ message: { problem: toApiError(error).message } }));
    if (opened?.row === row) opened = { row, ...content };
  }

  /** A notification has one summary, which is its email's if it went out on several channels. */
  function subjectOf({ notification, channel }: OutboxRow): string | null | undefined {
    const hasOtherChannel = rows.some((row) => row.notification === notification && row.channel !== channel);
    return channel === "email" || !hasOtherChannel ? summaries.value?.[notification]?.subject : undefined;
  }

  /** Messages with the same send key are the same call, made again. */
  function copyLabel(row: OutboxRow): string | undefined {
    const copies = rows.filter(({ send_key }) => send_key === row.send_key);
    return copies.length > 1 ? `Copy ${copies.length - copies.indexOf(row)} of ${copies.length}` : undefined;
  }
</script>

<PageHeader description="The newest 100 messages that went to the test outbox instead of a provider.">
  {#snippet actions()}
    {#if faults?.misbehave_allowed}<ActionButton {...simulateFailures(faults)} />{/if}
    {#if rows.length}<ActionButton {...emptyOutbox(router.owner, () => (known = []))} variant="secondary" />{/if}
  {/snippet}
</PageHeader>

{#if outbox.error}<ErrorState message={outbox.error.message} onretry={outbox.reload} />{/if}
{#if faults && countFaults(faults)}
  <Callout tone="warning">The outbox simulates a failure for the next {plural(countFaults(faults), "call")}.</Callout>
{/if}
{#if outbox.hasLoaded}
  <Table
    label="Outbox"
    {rows}
    clickable
    key={({ seq }) => seq}
    isSelected={(row) => row === opened?.row}
    columns={[
      { label: "Recipient", width: "27%" },
      { label: "Message", phone: "full" },
      { label: "Channel", width: "1%", phone: "inline" },
      { label: "Time", width: "1%", align: "end", phone: "inline" },
    ]}
  >
    {#snippet row(row)}
      <td>
        {#if (can("reveal") || (can("open_own_tests") && row.own_test)) && !row.code}<button onclick={() => open(row)}>
            {row.to}
          </button>
        {:else}<a href={withQuery({ open: row.notification })}>{row.to}</a>{/if}
      </td>
      <td>
        <div class="row">
          <span class="truncate">{subjectOf(row) || row.what || "Deleted notification"}</span>
          {#if copyLabel(row)}<Badge tone="warning">{copyLabel(row)}</Badge>{/if}
          {#if row.code}<Badge dot={false}>Content hidden</Badge>{/if}
        </div>
      </td>
      <td><ChannelIcon channel={row.channel} labelled /></td>
      <td class="muted"><Time at={row.at} /></td>
    {/snippet}
    {#snippet empty()}
      <EmptyState icon={Inbox} title="The outbox is empty">
        Messages end up here if their channel has no provider, or if they are sent in the test environment. Try
        <code>belfry send</code>.
      </EmptyState>
    {/snippet}
  </Table>
  {#if rows.length}
    <small>
      {#if !can("reveal")}Your role {can("open_own_tests")
          ? "can open only your own tests"
          : "cannot open messages"}.{/if}
      To read one-time codes, use the <a href="/admin/outbox">developer outbox</a> with an API key.
    </small>
  {/if}
{:else if !outbox.error}<Skeleton />{/if}

{#if opened}
  {const { row, to, message } = $derived(opened)}
  <SidePanel title="{channelLabel(row.channel)} to {to ?? row.to}" onclose={() => (opened = undefined)}>
    {#snippet actions()}<Button size="sm" href={link("notification", row.notification)}>View timeline</Button>{/snippet}
    {#if message}<MessageView {message} />{:else}<Skeleton />{/if}
  </SidePanel>
{/if}
<NotificationPanel />

<style>
  button {
    font-weight: 500;
    text-align: start;
  }
</style>
