<!-- One broadcast: its remaining setup while it is a draft, and then its report. -->
<script lang="ts">
  import Megaphone from "@lucide/svelte/icons/megaphone";
  import { readBroadcast, type Broadcast } from "../api/broadcasts";
  import StopDialog from "../pauses/StopDialog.svelte";
  import { link, router } from "../shell/router.svelte";
  import { can } from "../shell/session.svelte";
  import Actions from "../ui/Actions.svelte";
  import Badge from "../ui/Badge.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import { Resource } from "../ui/resource.svelte";
  import Skeleton from "../ui/Skeleton.svelte";
  import BroadcastReport from "./BroadcastReport.svelte";
  import { forgetDraft } from "./draft.svelte";
  import { isDraft, isUnderWay, statusOf } from "./labels";
  import { actionsOf } from "./menu";
  import Setup from "./Setup.svelte";

  const [id = ""] = router.params;
  const resource: Resource<Broadcast> = new Resource(
    () => readBroadcast(id),
    () => pollSeconds,
  );
  const broadcast = $derived(resource.value);
  const isMissing = $derived(resource.error?.status === 404);
  const pollSeconds: number | undefined = $derived(
    isMissing || broadcast?.ended_at ? undefined : broadcast?.state === "running" || broadcast?.selecting ? 1 : 3,
  );

  $effect(() => {
    if (isMissing || (broadcast && !isDraft(broadcast))) forgetDraft(id);
  });

  let isStopping = $state(false);
</script>

<PageHeader title={broadcast?.name ?? "Broadcast"} back={{ label: "Broadcasts", href: link("broadcasts") }}>
  {#snippet badges()}
    {#if broadcast}<Badge tone={statusOf(broadcast).tone}>{statusOf(broadcast).label}</Badge>{/if}
  {/snippet}
  {#snippet actions()}
    {#if broadcast}
      {const canStop = $derived(!!broadcast.progress.accepted || isUnderWay(broadcast))}
      <Actions
        label="More actions"
        items={[
          canStop && {
            label: "Stop…",
            permission: "operate",
            button: "secondary",
            onselect: () => (isStopping = true),
          },
          ...actionsOf(broadcast),
        ]}
      />
    {/if}
  {/snippet}
</PageHeader>
{#if isMissing}
  <EmptyState icon={Megaphone} title="Broadcast not found">
    It belongs to another tenant or environment, or was deleted to make room for newer ones.
  </EmptyState>
{:else}
  {#if resource.error}<ErrorState message={resource.error.message} onretry={resource.reload} />{/if}
  {#if broadcast && isDraft(broadcast) && can("broadcast")}<Setup {broadcast} />
  {:else if broadcast}<BroadcastReport {broadcast} />
  {:else if !resource.error}<Skeleton />{/if}
{/if}
{#if isStopping && broadcast}
  <StopDialog
    target={{ what: "group", name: id, label: broadcast.name, broadcastId: isUnderWay(broadcast) ? id : undefined }}
    onclose={() => (isStopping = false)}
  />
{/if}
