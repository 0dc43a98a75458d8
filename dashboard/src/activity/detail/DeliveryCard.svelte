<!-- One delivery: how far it got, what it waits for, its timeline, its content and its actions. -->
<script lang="ts">
  import Eye from "@lucide/svelte/icons/eye";
  import RotateCw from "@lucide/svelte/icons/rotate-cw";
  import Send from "@lucide/svelte/icons/send";
  import { request } from "../../api/client";
  import {
    isWaiting,
    type ContentSummary,
    type Delivery,
    type Diagnostics,
    type Names,
    type Notification,
  } from "../../api/notifications";
  import { shownState } from "../shown-state";
  import { can, type Permission } from "../../shell/session.svelte";
  import ActionButton from "../../ui/ActionButton.svelte";
  import Card from "../../ui/Card.svelte";
  import { channelLabel } from "../../ui/channels";
  import type { Confirmation } from "../../ui/confirm.svelte";
  import Disclosure from "../../ui/Disclosure.svelte";
  import MessageView, { type RenderedMessage } from "../../ui/MessageView.svelte";
  import StatusBadge from "../../ui/StatusBadge.svelte";
  import { redrive, resolve, sendAgain } from "./actions";
  import { evidenceOf } from "./outcome";
  import TechnicalDetails from "./TechnicalDetails.svelte";
  import TemplateDataView, { type TemplateData } from "./TemplateData.svelte";
  import { entriesOf } from "./timeline";
  import Timeline from "./Timeline.svelte";
  import WaitReasons from "./WaitReasons.svelte";

  interface Props {
    notification: Notification;
    delivery: Delivery;
    diagnostics: Diagnostics;
    summary?: ContentSummary;
    names?: Names;
  }

  type RevealedMessage = RenderedMessage & { template_data?: TemplateData };

  let { notification, delivery, diagnostics, summary, names }: Props = $props();
  let message = $state.raw<RevealedMessage>();

  const { state: status, channel, address } = $derived(delivery);
  const own = $derived(diagnostics.deliveries[delivery.id]);
  const isCode = $derived(notification.class === "code");
  const isFinished = $derived(delivery.ended || status === "accepted");

  const contentPermission = $derived.by((): Permission => {
    if (diagnostics.own_test && can("open_own_tests")) return "open_own_tests";
    return diagnostics.sensitive ? "operate" : "reveal";
  });

  async function showContent(confirmation: Confirmation) {
    message = await request<RevealedMessage>("POST", `/admin/api/messages/${delivery.id}`, confirmation);
    return "";
  }
</script>

<Card title="{channelLabel(channel)} to {address}" description="Provider: {delivery.provider}">
  {#snippet actions()}<StatusBadge state={shownState(delivery)} />{/snippet}
  <ul class="evidence" aria-label="Progress">
    {#each evidenceOf(delivery) as [stage, evidence] (stage)}
      <li class={{ reached: evidence === "yes" }}>{stage}: <b>{evidence}</b></li>
    {/each}
  </ul>
  {#if message}<MessageView {message} />
    {#if message.template_data}<TemplateDataView data={message.template_data} />{/if}
  {:else if summary?.hidden === "purged"}<small>The content is no longer stored.</small>
  {:else if !isCode}
    <div class="row">
      <ActionButton
        permission={contentPermission}
        label="Show content"
        description="This shows the whole message, its data and its unmasked address."
        suggestedReason={diagnostics.own_test ? "my own test" : undefined}
        size="sm"
        icon={Eye}
        run={showContent}
      />
      {#if can("help") && !can("reveal")}<small>
          An admin can allow this for your role under Settings, Users.
        </small>{/if}
    </div>
  {/if}
  {#if isWaiting(delivery)}<WaitReasons {delivery} rules={own?.waits ?? []} />{/if}
  <Timeline entries={entriesOf(notification, delivery, diagnostics)} {names} />
  {#if notification.repeats > diagnostics.repeats.length}
    <small>Only the latest {diagnostics.repeats.length} of {notification.repeats} duplicate requests are shown.</small>
  {/if}
  {#if delivery.timeline_left_out}<small>{delivery.timeline_left_out} entries in the middle were not kept.</small>{/if}
  <div class="row">
    {#if ["unknown", "parked"].includes(status)}
      <ActionButton {...resolve(delivery)} permission="help" size="sm" variant="primary" />
    {/if}
    {#if isCode}<small>One-time codes are never shown or sent again from here.</small>
    {:else}
      {#if ["failed", "parked"].includes(status)}
        <ActionButton {...redrive(delivery)} permission="help" size="sm" icon={RotateCw} />
      {/if}
      {#if isFinished}<ActionButton {...sendAgain(delivery)} permission="help" size="sm" icon={Send} />{/if}
      {#if status === "sending"}<small>It is being sent now, so it cannot be sent again.</small>{/if}
    {/if}
  </div>
  <Disclosure label="Technical details"><TechnicalDetails {delivery} leaseMs={own?.lease_ms ?? 0} /></Disclosure>
</Card>

<style>
  .evidence {
    display: grid;
    grid-template-columns: repeat(3, minmax(0, 1fr));
    gap: 4px;
    margin: 0;
    padding: 0;
    color: var(--muted);
    font-size: var(--text-xs);
    list-style: none;
  }
  li::before {
    content: "";
    display: block;
    height: 4px;
    margin-bottom: 6px;
    border-radius: 2px;
    background: var(--selected);
  }
  b {
    font-weight: 500;
  }
  .reached {
    color: var(--text);
    &::before {
      background: var(--chart-2);
    }
  }
</style>
