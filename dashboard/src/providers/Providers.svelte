<script lang="ts">
  import Plug from "@lucide/svelte/icons/plug";
  import Plus from "@lucide/svelte/icons/plus";
  import { entriesOf, readSettings, type Entry } from "../api/settings";
  import { isAdding, startAdding, stopAdding } from "../configuration/adding";
  import ReadOnlyNotice from "../configuration/ReadOnlyNotice.svelte";
  import { live } from "../shell/live.svelte";
  import { link } from "../shell/router.svelte";
  import { can } from "../shell/session.svelte";
  import Button from "../ui/Button.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import { Resource } from "../ui/resource.svelte";
  import AddProvider from "./AddProvider.svelte";
  import ProviderCard from "./ProviderCard.svelte";
  import { isUnused, placementOf } from "./routing";
  import { providerStatuses } from "./status";

  const resource = new Resource(async () => (can("administer") ? readSettings() : undefined));
  const settings = $derived(resource.value);
  const entries = $derived(new Map(settings && entriesOf(settings, "providers").map((entry) => [entry.name, entry])));
  /** The channel of each provider that no route uses, and that another can be diverted to. */
  const backupChannels = $derived(
    new Map(
      Object.entries(live.snapshot.backups).flatMap(([name, backups]) =>
        backups.map((backup) => [backup, live.snapshot.providers[name]] as const),
      ),
    ),
  );
  const providers = $derived(
    providerStatuses(live.snapshot, [...entries.keys(), ...backupChannels.keys()]).sort(
      (a, b) => Number(!a.circuit && !a.isFailing) - Number(!b.circuit && !b.isFailing),
    ),
  );
  let saved = $state.raw<Entry>();
</script>

<PageHeader
  description="Figures cover the last 15 minutes, in all tenants.{can('administer')
    ? ''
    : ' An admin sets providers up.'}"
>
  {#snippet actions()}
    {#if settings?.editable}
      <Button variant="primary" icon={Plus} onclick={() => startAdding("providers")}>Add provider</Button>
    {/if}
  {/snippet}
</PageHeader>
{#if resource.error}<ErrorState message={resource.error.message} onretry={resource.reload} />{/if}
{#if settings}<ReadOnlyNotice {settings} />{/if}
{#each providers as provider (provider.name)}
  {const entry = $derived(entries.get(provider.name))}
  {const placement = $derived(settings && entry && placementOf(settings, entry))}
  {const isIdle = $derived(backupChannels.has(provider.name) ? !provider.channel : !!placement && isUnused(placement))}
  <ProviderCard
    provider={{
      ...provider,
      channel: provider.channel ?? placement?.channel.name ?? backupChannels.get(provider.name),
    }}
    {settings}
    {entry}
    bind:saved
    inactive={entry?.problem ? "Invalid" : isIdle ? "Not in use" : undefined}
  />
{:else}
  <EmptyState icon={Plug} title="No providers yet">
    Until one is added, no message reaches anybody.
    {#snippet actions()}<Button href={link("outbox")}>Open the outbox</Button>{/snippet}
  </EmptyState>
{/each}
{#if settings?.editable && isAdding("providers")}
  <AddProvider {settings} onsaved={(entry) => (saved = entry)} onclose={stopAdding} />
{/if}
