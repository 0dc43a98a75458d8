<!-- An explanation that few need, behind an icon. It shows on hover, and opens by touch or keyboard. -->
<script lang="ts">
  import Info from "@lucide/svelte/icons/info";

  let { text }: { text: string } = $props();
  let isOpen = $state(false);
  const id = $props.id();
</script>

<button type="button" popovertarget={id} aria-label="Explanation" title={text}><Info size={14} /></button>
<span {id} popover role="status" ontoggle={({ newState }) => (isOpen = newState === "open")}>{isOpen ? text : ""}</span>

<style>
  button {
    display: inline-flex;
    margin-block: -5px;
    padding: 5px;
    color: var(--muted);
  }
  span {
    max-width: min(320px, 100vw - 16px);
    padding: 8px 12px;
    border: 1px solid var(--border);
    border-radius: var(--radius);
    background: var(--surface-raised);
    box-shadow: var(--shadow-lg);
    color: var(--text);
    font-size: var(--text-sm);
    /* Other browsers centre it in the window. */
    @supports (position-area: bottom) {
      margin: 4px;
      position-area: bottom;
      position-try-fallbacks: flip-block;
    }
  }
</style>
