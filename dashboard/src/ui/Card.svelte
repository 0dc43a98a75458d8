<!-- A bordered section. With `plain` it has only the heading, which suits a table. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import Hint from "./Hint.svelte";

  interface Props {
    title?: string;
    description?: string;
    /** Shown on request, beside the title. */
    hint?: string;
    /** The accessible name. Defaults to `title`. */
    label?: string;
    plain?: boolean;
    actions?: Snippet;
    children: Snippet;
  }

  let { title, description, hint, label, plain, actions, children }: Props = $props();
</script>

<section class={["stack", plain ? "unboxed" : "boxed"]} aria-label={label ?? title}>
  {#if title || actions}
    <div class="row spread">
      <div class="titles">
        {#if title}<div class="row" style:gap="2px">
            <h2>{title}</h2>
            {#if hint}<Hint text={hint} />{/if}
          </div>{/if}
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
