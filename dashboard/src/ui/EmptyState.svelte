<script lang="ts">
  import type { Snippet } from "svelte";
  import type { Icon } from "./types";

  interface Props {
    title: string;
    icon?: Icon;
    /** One muted line, for a part of a screen. */
    compact?: boolean;
    /** What to do about it, as text. */
    children?: Snippet;
    actions?: Snippet;
  }

  let { title, icon: Illustration, compact, children, actions }: Props = $props();
</script>

<div class={["empty-state", { compact }]}>
  {#if Illustration}<span class="icon"><Illustration size={20} /></span>{/if}
  <p class="title">{title}</p>
  {#if children}<p class="muted">{@render children()}</p>{/if}
  {#if actions}<div class="row">{@render actions()}</div>{/if}
</div>

<style>
  .empty-state {
    display: grid;
    justify-items: center;
    gap: 4px;
    padding: 56px 20px;
    border: 1px solid var(--border);
    border-radius: var(--radius-lg);
    text-align: center;
    overflow-wrap: anywhere;
  }
  .icon {
    display: grid;
    place-items: center;
    width: 44px;
    height: 44px;
    margin-bottom: 10px;
    border: 1px solid var(--border);
    border-radius: var(--radius-lg);
    background: var(--bg-subtle);
    color: var(--muted);
  }
  p {
    max-width: 460px;
    text-wrap: balance;
    font-size: var(--text-sm);
  }
  .title {
    font-size: var(--text-md);
    font-weight: 600;
  }
  .row {
    margin-top: 12px;
  }
  .compact {
    padding: 24px 16px;
    .title {
      color: var(--muted);
      font-size: var(--text-sm);
      font-weight: 400;
    }
  }
</style>
