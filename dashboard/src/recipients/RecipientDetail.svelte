<!-- Everything about one person. What keeps messages from them comes first. -->
<script lang="ts">
  import Ban from "@lucide/svelte/icons/ban";
  import Download from "@lucide/svelte/icons/download";
  import MailX from "@lucide/svelte/icons/mail-x";
  import Trash from "@lucide/svelte/icons/trash-2";
  import ActivityFeed from "../activity/ActivityFeed.svelte";
  import NotificationPanel from "../activity/NotificationPanel.svelte";
  import { searchNotifications } from "../api/notifications";
  import { readRecipient, readUnmasked } from "../api/recipients";
  import { link, router, withQuery } from "../shell/router.svelte";
  import { can } from "../shell/session.svelte";
  import Actions from "../ui/Actions.svelte";
  import Badge from "../ui/Badge.svelte";
  import Card from "../ui/Card.svelte";
  import { menuItemFor } from "../ui/confirm.svelte";
  import CopyId from "../ui/CopyId.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import { Resource } from "../ui/resource.svelte";
  import Skeleton from "../ui/Skeleton.svelte";
  import Tabs from "../ui/Tabs.svelte";
  import RecipientRuns from "../workflows/RecipientRuns.svelte";
  import { blockAll } from "./block-actions";
  import BlockNotice from "./BlockNotice.svelte";
  import CapUsage from "./CapUsage.svelte";
  import Destinations from "./Destinations.svelte";
  import Devices from "./Devices.svelte";
  import ErasureReport from "./ErasureReport.svelte";
  import Preferences from "./Preferences.svelte";
  import { erase, exportData, type Erasure } from "./privacy";
  import ProfileCard from "./ProfileCard.svelte";
  import ProfileDialog from "./ProfileDialog.svelte";
  import { stopEmailTo } from "./suppression-actions";
  import SuppressionTable from "./SuppressionTable.svelte";
  import Topics from "./Topics.svelte";

  let { id }: { id: string } = $props();
  let erasure = $state.raw<Erasure>();
  let dialog = $state<ProfileDialog>();

  const recipient = new Resource(() => readRecipient(id));
  const unmasked = new Resource(async () => (can("operate") ? readUnmasked(id) : undefined));
  const name = $derived(recipient.value?.stored?.name ?? unmasked.value?.name);
  const suppressions = $derived(
    recipient.value?.suppressions.map((row) => ({
      ...row,
      address: unmasked.value?.suppressed.get(row.id) ?? row.address,
    })) ?? [],
  );
  const block = $derived(recipient.value?.block.blocked ? recipient.value.block : undefined);
  // A block belongs to an id, as preferences do, so it would have no effect on a bare address.
  const canBlock = $derived(recipient.value?.block.blocked === false && recipient.value.preferences_apply);
  const hasEmail = $derived(recipient.value?.stored === null ? id.includes("@") : !!recipient.value?.stored.email);
  // The audit log masks an address, but not a recipient's id.
  const emailTarget = $derived(recipient.value?.stored ? { recipient: id } : { address: id });
  const labels = $derived(
    new Map([
      ["history", "History"],
      ["preferences", "Preferences"],
      ["topics", withCount("Topics", recipient.value?.topics.data)],
      ["devices", withCount("Devices", recipient.value?.stored?.devices)],
      ["destinations", withCount("Destinations", recipient.value?.destinations)],
      ["runs", "Workflow runs"],
      ["caps", "Caps"],
    ]),
  );
  const tab = $derived(labels.has(router.query.tab ?? "") ? router.query.tab : "history");

  function withCount(label: string, items?: unknown[]): string {
    return items?.length ? `${label} (${items.length})` : label;
  }
</script>

<PageHeader title={name ?? id} back={{ label: "Recipients", href: link("recipients") }}>
  {#snippet badges()}
    {#if name}<CopyId value={id} label="recipient id" />{/if}
    {#if recipient.value?.stored === null}<Badge>Not stored</Badge>{/if}
    {#if block}<Badge tone="danger">Blocked</Badge>{/if}
  {/snippet}
  {#snippet actions()}
    <Actions
      label="More actions"
      items={[
        recipient.value?.stored === null &&
          !erasure && {
            label: "Add profile",
            permission: "edit_profiles",
            button: "secondary",
            onselect: () => dialog?.open(),
          },
        hasEmail && menuItemFor(stopEmailTo(emailTarget), "help", MailX),
        canBlock && menuItemFor(blockAll(id), "help", Ban),
        menuItemFor(exportData(id), "administer", Download),
        menuItemFor(
          erase(id, (result) => (erasure = result)),
          "administer",
          Trash,
        ),
      ]}
    />
  {/snippet}
</PageHeader>
<ProfileDialog bind:this={dialog} {id} />

{#if block}<BlockNotice {id} {block} />{/if}
{#if erasure}<ErasureReport {erasure} />{/if}
{#if recipient.error}<ErrorState message={recipient.error.message} onretry={recipient.reload} />{/if}
{#if recipient.value}
  {const { stored, preferences, topics } = $derived(recipient.value)}
  {#if stored}<ProfileCard {id} profile={stored} known={unmasked.value} />{/if}
  {#if suppressions.length}<Card plain title="Suppressed addresses"><SuppressionTable rows={suppressions} /></Card>{/if}
  <Tabs
    label="Recipient details"
    tabs={[...labels].map(([name, label]) => ({ label, href: withQuery({ tab: name }), isCurrent: name === tab }))}
  />
  {#if tab === "preferences" && !recipient.value.preferences_apply}
    <EmptyState icon={MailX} title="This address has no preferences">
      Preferences belong to a recipient, and no recipient has this ID.
      {#if hasEmail}To opt it out, choose “Stop email to this address” in the menu above.
      {:else}To opt it out, an operator can add a suppression.{/if}
    </EmptyState>
  {:else if tab === "preferences"}<Preferences general={preferences} isBlocked={!!block} />
  {:else if tab === "topics"}<Topics {topics} />
  {:else if tab === "devices"}<Devices devices={stored?.devices ?? []} />
  {:else if tab === "destinations"}<Destinations destinations={recipient.value.destinations} />
  {:else if tab === "runs"}<RecipientRuns recipient={id} />
  {:else if tab === "caps"}
    <Load from={() => searchNotifications({ recipient: id })}>
      {#snippet children({ data })}<CapUsage rows={data} />{/snippet}
    </Load>
  {:else}
    {#key erasure}<ActivityFeed
        filters={{ recipient: id }}
        includesAddresses
        empty="No notifications to this recipient"
      />{/key}
  {/if}
{:else if !recipient.error}<Skeleton lines={6} />{/if}
<NotificationPanel />
