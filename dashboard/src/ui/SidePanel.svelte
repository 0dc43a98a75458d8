<!-- A detail view that slides in from the right, and fills the screen on a phone. Show it with `{#if}`. -->
<script lang="ts">
  import X from "@lucide/svelte/icons/x";
  import { Dialog } from "bits-ui";
  import type { Snippet } from "svelte";
  import Button from "./Button.svelte";

  let {
    title,
    onclose,
    actions,
    children,
  }: { title: string; onclose: () => void; actions?: Snippet; children: Snippet } = $props();

  let body = $state<HTMLElement>();

  /** The content gets the focus rather than the first button, so that the arrow keys scroll it. */
  function focusBody(event: Event) {
    event.preventDefault();
    body?.focus();
  }
</script>

<Dialog.Root bind:open={() => true, onclose}>
  <Dialog.Overlay class="backdrop" style="z-index: var(--layer-panel); opacity: 0.5" />
  <Dialog.Content onOpenAutoFocus={focusBody}>
    {#snippet child({ props })}
      <div {...props} class="side-panel">
        <div class="top">
          <Dialog.Title>
            {#snippet child({ props })}<h2 {...props} class="truncate">{title}</h2>{/snippet}
          </Dialog.Title>
          {@render actions?.()}
          <Button variant="ghost" icon={X} aria-label="Close" onclick={onclose} />
        </div>
        <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
        <div class="body" bind:this={body} tabindex="0"><div class="stack">{@render children()}</div></div>
      </div>
    {/snippet}
  </Dialog.Content>
</Dialog.Root>

<style>
  .side-panel {
    position: fixed;
    inset: 0 0 0 auto;
    z-index: var(--layer-panel);
    display: flex;
    flex-direction: column;
    width: min(640px, 100%);
    border-left: 1px solid var(--border);
    outline: 0;
    background: var(--bg);
    box-shadow: var(--shadow-lg);
    animation: slide 0.16s ease-out;
  }
  .top {
    display: flex;
    align-items: center;
    gap: 8px;
    padding: 12px 12px 12px 20px;
    border-bottom: 1px solid var(--border);
  }
  h2 {
    flex: 1;
    font-size: var(--text-lg);
  }
  .body {
    flex: 1;
    padding: 20px;
    overflow-y: auto;
    outline: 0;
  }
  @keyframes slide {
    from {
      translate: 32px;
    }
  }
</style>
