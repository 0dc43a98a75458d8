<script lang="ts">
  import Plug from "@lucide/svelte/icons/plug";
  import { live } from "../shell/live.svelte";
  import { link } from "../shell/router.svelte";
  import Button from "../ui/Button.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import ProviderCard from "./ProviderCard.svelte";
  import { providerStatuses } from "./status";

  const providers = $derived(providerStatuses(live.snapshot).sort((a, b) => Number(!a.circuit) - Number(!b.circuit)));
</script>

<PageHeader description="Live figures for all tenants. Providers are set up in the configuration file." />
{#each providers as provider (provider.name)}<ProviderCard {provider} />
{:else}
  <EmptyState icon={Plug} title="No providers yet">
    Until you add one to the configuration file, every message goes to the outbox and reaches nobody.
    {#snippet actions()}<Button href={link("outbox")}>Open the outbox</Button>{/snippet}
  </EmptyState>
{/each}
