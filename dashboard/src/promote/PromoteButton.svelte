<!-- Promotes `workflow` with what it needs, or else everything, from the selected environment. -->
<script lang="ts">
  import Rocket from "@lucide/svelte/icons/rocket";
  import { router } from "../shell/router.svelte";
  import { session } from "../shell/session.svelte";
  import Button from "../ui/Button.svelte";
  import PromoteDialog from "./PromoteDialog.svelte";

  let { workflow }: { workflow?: string } = $props();

  let isOpen = $state(false);
  const targets = $derived(
    session.owners
      .filter((owner) => owner.startsWith(`${router.tenant}/`) && owner !== router.owner)
      .map((owner) => owner.slice(router.tenant.length + 1)),
  );
</script>

{#if targets.length}<Button permission="edit" icon={Rocket} onclick={() => (isOpen = true)}>Promote</Button>{/if}
{#if isOpen}<PromoteDialog {workflow} {targets} onclose={() => (isOpen = false)} />{/if}
