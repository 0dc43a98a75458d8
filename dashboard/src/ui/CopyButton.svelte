<!-- An icon button that copies a value. `label` completes "Copy …". -->
<script lang="ts">
  import Check from "@lucide/svelte/icons/check";
  import Copy from "@lucide/svelte/icons/copy";
  import { toast } from "./toast.svelte";

  let { value, label }: { value: string; label: string } = $props();
  let isCopied = $state(false);

  async function copy() {
    try {
      await navigator.clipboard.writeText(value);
      isCopied = true;
    } catch {
      toast("The browser did not allow copying. Copying needs HTTPS or localhost.", "danger");
    }
  }

  const reset = () => (isCopied = false);
</script>

<button
  type="button"
  aria-label={isCopied ? "Copied" : `Copy ${label}`}
  onclick={copy}
  onblur={reset}
  onpointerleave={reset}
>
  {#if isCopied}<Check size={13} />{:else}<Copy size={13} />{/if}
</button>

<style>
  button {
    display: grid;
    flex: none;
    place-items: center;
    width: 24px;
    height: 24px;
    margin-block: -3px;
    border-radius: var(--radius-sm);
    color: var(--muted);
    &:hover {
      background: var(--selected);
      color: var(--text);
    }
  }
</style>
