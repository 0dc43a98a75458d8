<!-- One notification: first what became of it and why, then its deliveries and its request. Wrap it in `{#key id}`. -->
<script lang="ts">
  import SearchX from "@lucide/svelte/icons/search-x";
  import { findNames, readDiagnostics, readNotification } from "../../api/notifications";
  import { shownState } from "../shown-state";
  import { link, router } from "../../shell/router.svelte";
  import { can } from "../../shell/session.svelte";
  import Callout from "../../ui/Callout.svelte";
  import { channelLabel } from "../../ui/channels";
  import EmptyState from "../../ui/EmptyState.svelte";
  import ErrorState from "../../ui/ErrorState.svelte";
  import { Resource } from "../../ui/resource.svelte";
  import Skeleton from "../../ui/Skeleton.svelte";
  import { statusTone } from "../../ui/status";
  import Time from "../../ui/Time.svelte";
  import { isAddressOf, recipientLabels, subjectLabel } from "../labels";
  import { summariesOf } from "../summaries.svelte";
  import DeliveryCard from "./DeliveryCard.svelte";
  import DuplicateCheck from "./DuplicateCheck.svelte";
  import { mayHaveDuplicates } from "./duplicates";
  import { explanationOf, headlineOf } from "./outcome";
  import RequestCard from "./RequestCard.svelte";

  interface Props {
    /** The id of a notification, or of one of its deliveries. */
    id: string;
    /** Uses two columns. */
    wide?: boolean;
    /** Gets the subject, or an empty string while it is not known. */
    ontitle: (title: string) => void;
  }

  let { id, wide, ontitle }: Props = $props();

  async function load() {
    const notification = await readNotification(id);
    return notification && { notification, diagnostics: await readDiagnostics(notification.id) };
  }

  const record = new Resource(load, () => 3);
  const notification = $derived(record.value?.notification);

  // These are strings, so that a poll that changes nothing does not load the summary and the names again.
  const notificationId = $derived(notification?.id);
  const actorIds = $derived(
    JSON.stringify([
      notification?.group,
      notification?.asked_by,
      ...(record.value?.diagnostics.repeats.map(({ by }) => by) ?? []),
      ...(notification?.deliveries.flatMap(({ timeline = [] }) => timeline.map(({ by }) => by)) ?? []),
    ]),
  );
  const summaries = summariesOf(() => (notificationId ? [notificationId] : []));
  const names = new Resource(() => findNames(JSON.parse(actorIds)));
  const summary = $derived(summaries.value?.[notificationId ?? ""]);

  $effect(() => ontitle(notification ? subjectLabel(notification, summary, names.value) : ""));
</script>

{#if record.error}<ErrorState message={record.error.message} onretry={record.reload} />{/if}
{#if record.value}
  {const { notification, diagnostics } = $derived(record.value)}
  {const [recipient, otherName] = $derived(recipientLabels(notification, summary))}
  <div class="row spread heading">
    <span>
      <span class="muted">To</span>
      {#if notification.recipient && can("help")}
        <a href={link("recipient", notification.id)}>{recipient}</a>
      {:else}<b>{recipient}</b>{/if}
      {#if otherName}<span class="muted">· {otherName}</span>{/if}
    </span>
    <span class="muted"><Time at={notification.created_at} /></span>
  </div>
  <section class="stack" style:--gap="8px" aria-label="Outcome">
    {#each notification.deliveries as delivery (delivery.id)}
      {const channel = $derived(notification.deliveries.length > 1 ? `${channelLabel(delivery.channel)} · ` : "")}
      <Callout tone={statusTone(shownState(delivery))} title="{channel}{headlineOf(delivery)}">
        <p>{explanationOf(delivery)}</p>
        {#if delivery.folded_into}<a href={link("notification", delivery.folded_into)}>Open the digest</a>{/if}
      </Callout>
    {/each}
    {#each notification.left_out ?? [] as { device, why }, index (index)}
      <Callout tone="warning" title="Not sent to the device {device}">Its token is {why}.</Callout>
    {/each}
  </section>
  <div class={wide ? "split" : "stack"}>
    <div class="stack">
      {#each notification.deliveries as delivery (delivery.id)}
        <DeliveryCard
          {notification}
          {delivery}
          {diagnostics}
          {summary}
          names={names.value}
          showsAddress={![recipient, otherName].some((label) => isAddressOf(delivery, label))}
        />
      {/each}
    </div>
    <div class="stack">
      {#if mayHaveDuplicates(notification)}<DuplicateCheck {notification} names={names.value} />{/if}
      <RequestCard {notification} names={names.value} />
    </div>
  </div>
{:else if record.hasLoaded}
  <EmptyState icon={SearchX} title="Notification not found">
    Nothing in {router.owner} has this id. It may belong to another tenant or environment, or have been deleted.
  </EmptyState>
{:else if !record.error}<Skeleton lines={6} />{/if}

<style>
  .heading {
    overflow-wrap: anywhere;
    a,
    b {
      font-weight: 500;
    }
  }
</style>
