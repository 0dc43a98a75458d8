<!-- Content that is rendered only while it is expanded. -->
<script lang="ts">
  import ChevronRight from "@lucide/svelte/icons/chevron-right";
  import { Collapsible } from "bits-ui";
  import type { Snippet } from "svelte";

  let { label, open = $bindable(false), children }: { label: string; open?: boolean; children: Snippet } = $props();
</script>

<Collapsible.Root bind:open>
  <Collapsible.Trigger>
    {#snippet child({ props })}<button {...props}><ChevronRight size={14} />{label}</button>{/snippet}
  </Collapsible.Trigger>
  <Collapsible.Content>
    {#if open}<div class="stack">{@render children()}</div>{/if}
  </Collapsible.Content>
</Collapsible.Root>

<style>
  button {
    display: flex;
    align-items: center;
    gap: 4px;
    min-height: 24px;
    color: var(--muted);
    font-size: var(--text-sm);
    font-weight: 500;
    text-align: start;
    &:hover {
      color: var(--text);
    }
    &[aria-expanded="true"] :global(svg) {
      rotate: 90deg;
    }
  }
  .stack {
    padding-top: 10px;
  }
</style>
