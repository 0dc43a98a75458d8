<!-- One broadcast: its remaining setup while it is a draft, and then its report. -->
<script lang="ts">
  import Megaphone from "@lucide/svelte/icons/megaphone";
  import { readBroadcast, type Broadcast } from "../api/broadcasts";
  import StopDialog from "../pauses/StopDialog.svelte";
  import { link, router } from "../shell/router.svelte";
  import { can } from "../shell/session.svelte";
  import Badge from "../ui/Badge.svelte";
  import Button from "../ui/Button.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import Menu from "../ui/Menu.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import { Resource } from "../ui/resource.svelte";
  import Skeleton from "../ui/Skeleton.svelte";
  import { resumeLabel } from "./actions";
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
      {const items = $derived(actionsOf(broadcast))}
      {#if broadcast.progress.accepted || (isUnderWay(broadcast) && can("operate"))}
        <Button permission="operate" onclick={() => (isStopping = true)}>Stop…</Button>
      {/if}
      {#each items.filter(({ danger }) => !danger) as { label, icon, permission, onselect } (label)}
        <Button
          {permission}
          {icon}
          variant={label === resumeLabel(broadcast) ? "primary" : "secondary"}
          onclick={onselect}
        >
          {label}
        </Button>
      {/each}
      <Menu label="More actions" items={items.filter(({ danger }) => danger)} />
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
