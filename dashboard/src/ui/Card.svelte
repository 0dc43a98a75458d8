<!-- A bordered section. With `plain` it has only the heading, which suits a table. -->
<script lang="ts">
  import type { Snippet } from "svelte";

  interface Props {
    title?: string;
    description?: string;
    /** The accessible name. Defaults to `title`. */
    label?: string;
    plain?: boolean;
    actions?: Snippet;
    children: Snippet;
  }

  let { title, description, label, plain, actions, children }: Props = $props();
</script>

<section class={["stack", plain ? "unboxed" : "boxed"]} aria-label={label ?? title}>
  {#if title || actions}
    <div class="row spread">
      <div class="titles">
        {#if title}<h2>{title}</h2>{/if}
        {#if description}<p class="muted">{description}</p>{/if}
      </div>
      {#if actions}<div class="row">{@render actions()}</div>{/if}
    </div>
  {/if}
  {@render children()}
</section>

<style>
  .boxed {
    padding: 16px 18px 18px;
    border: 1px solid var(--border);
    border-radius: var(--radius-lg);
    background: var(--surface);
  }
  .unboxed {
    --gap: 10px;
    &:not(:first-child, :global(.halves > *), :global(.split > *)) {
      margin-top: 8px;
    }
  }
  .titles {
    flex: 1 1 160px;
    min-width: 0;
  }
  p {
    font-size: var(--text-sm);
  }
</style>
