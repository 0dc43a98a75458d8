<!-- One delivery: what it waits for, its timeline, its content and its actions. -->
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
  import { can, type Permission } from "../../shell/session.svelte";
  import Actions from "../../ui/Actions.svelte";
  import Card from "../../ui/Card.svelte";
  import { channelLabel } from "../../ui/channels";
  import { buttonFor, type Action } from "../../ui/confirm.svelte";
  import Disclosure from "../../ui/Disclosure.svelte";
  import MessageView, { type RenderedMessage } from "../../ui/MessageView.svelte";
  import { redrive, resolve, sendAgain } from "./actions";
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
    /** False if the page's heading already has this address. */
    showsAddress: boolean;
  }

  type RevealedMessage = RenderedMessage & { template_data?: TemplateData };

  let { notification, delivery, diagnostics, summary, names, showsAddress }: Props = $props();
  let message = $state.raw<RevealedMessage>();

  const { state: status, channel, address } = $derived(delivery);
  const own = $derived(diagnostics.deliveries[delivery.id]);
  const isCode = $derived(notification.class === "code");
  const isFinished = $derived(delivery.ended || status === "accepted");

  const contentPermission = $derived.by((): Permission => {
    if (diagnostics.own_test && can("open_own_tests")) return "open_own_tests";
    return diagnostics.sensitive ? "operate" : "reveal";
  });

  const showContent = (): Action => ({
    label: "Show content",
    description: "This shows the whole message, its data and its unmasked address.",
    suggestedReason: diagnostics.own_test ? "my own test" : undefined,
    async run(confirmation) {
      message = await request<RevealedMessage>("POST", `/admin/api/messages/${delivery.id}`, confirmation);
      return "";
    },
  });

  const canShow = $derived(!isCode && !message && summary?.hidden !== "purged");
  const actionItems = $derived([
    canShow && buttonFor(showContent(), contentPermission, Eye),
    ["unknown", "parked"].includes(status) && buttonFor(resolve(delivery), "help"),
    !isCode && ["failed", "parked"].includes(status) && buttonFor(redrive(delivery), "help", RotateCw),
    !isCode && isFinished && buttonFor(sendAgain(delivery), "help", Send),
  ]);
</script>

<Card
  title={showsAddress ? `${channelLabel(channel)} to ${address}` : channelLabel(channel)}
  description="Provider: {delivery.provider}"
>
  {#snippet actions()}<Actions label="More actions" size="sm" items={actionItems} />{/snippet}
  {#if message}<MessageView {message} />
    {#if message.template_data}<TemplateDataView data={message.template_data} />{/if}
  {:else if summary?.hidden === "purged"}<small>The content is no longer stored.</small>
  {:else if isCode}<small>One-time codes are never shown or sent again from here.</small>
  {/if}
  {#if isWaiting(delivery)}<WaitReasons {delivery} rules={own?.waits ?? []} />{/if}
  <Timeline entries={entriesOf(notification, delivery, diagnostics)} {names} />
  {#if notification.repeats > diagnostics.repeats.length}
    <small>Only the latest {diagnostics.repeats.length} of {notification.repeats} duplicate requests are shown.</small>
  {/if}
  {#if delivery.timeline_left_out}<small>{delivery.timeline_left_out} entries in the middle were not kept.</small>{/if}
  <Disclosure label="Technical details"><TechnicalDetails {delivery} leaseMs={own?.lease_ms ?? 0} /></Disclosure>
</Card>
