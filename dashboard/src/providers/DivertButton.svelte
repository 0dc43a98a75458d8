<!-- Offers the switch to another provider, if there is one. -->
<script lang="ts">
  import ArrowLeftRight from "@lucide/svelte/icons/arrow-left-right";
  import Button from "../ui/Button.svelte";
  import { confirmDivert, divertLabel } from "./divert";
  import type { ProviderStatus } from "./status";

  let { provider }: { provider: ProviderStatus } = $props();
  const label = $derived(divertLabel(provider));
</script>

{#if label}
  <Button
    permission="operate"
    variant="primary"
    size="sm"
    icon={ArrowLeftRight}
    onclick={() => confirmDivert(provider)}
  >
    {label}
  </Button>
{/if}
