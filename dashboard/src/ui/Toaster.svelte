<!-- Shows the current toast. Failures and warnings stay until they are dismissed. -->
<script lang="ts">
  import CircleAlert from "@lucide/svelte/icons/circle-alert";
  import CircleCheck from "@lucide/svelte/icons/circle-check";
  import TriangleAlert from "@lucide/svelte/icons/triangle-alert";
  import X from "@lucide/svelte/icons/x";
  import Button from "./Button.svelte";
  import Sentence from "./Sentence.svelte";
  import { currentToast, currentWarnings, dismissResult, dismissToast } from "./toast.svelte";

  const VISIBLE_MS = 30_000;
  const toast = $derived(currentToast());

  $effect(() => {
    if (toast?.tone !== "success") return;
    const timer = setTimeout(dismissResult, VISIBLE_MS);
    return () => clearTimeout(timer);
  });
</script>

<div class="toaster" role="status">
  {#if currentWarnings().length}
    <div class="toast" data-tone="warning">
      <TriangleAlert size={16} />
      <div class="stack" style:--gap="6px">
        {#each currentWarnings() as message (message)}<p><b>Warning:</b> <Sentence text={message} /></p>{/each}
      </div>
      <Button variant="ghost" size="sm" icon={X} aria-label="Dismiss the warnings" onclick={dismissToast} />
    </div>
  {/if}
  {#if toast}
    <div class="toast" data-tone={toast.tone}>
      {#if toast.tone === "success"}<CircleCheck size={16} />{:else}<CircleAlert size={16} />{/if}
      <p>{toast.message}</p>
      {#if toast.link}<Button size="sm" href={toast.link.href}>{toast.link.label}</Button>{/if}
      <Button variant="ghost" size="sm" icon={X} aria-label="Dismiss" onclick={dismissResult} />
    </div>
  {/if}
</div>

<style>
  .toaster {
    position: fixed;
    inset: auto 12px 20px;
    z-index: var(--layer-toast);
    display: flex;
    flex-direction: column;
    align-items: center;
    gap: 8px;
    pointer-events: none;
  }
  .toast {
    display: flex;
    align-items: center;
    gap: 10px;
    max-width: 560px;
    padding: 8px 8px 8px 14px;
    border: 1px solid var(--border-strong);
    border-radius: var(--radius-lg);
    background: var(--surface-raised);
    box-shadow: var(--shadow-lg);
    font-size: var(--text-sm);
    overflow-wrap: anywhere;
    > :global(svg) {
      color: var(--tone);
    }
    > :global(:is(a, button)) {
      pointer-events: auto;
    }
  }
</style>
