<!-- One row of the checklist. Once it is done, only its title is shown. -->
<script lang="ts">
  import CircleCheck from "@lucide/svelte/icons/circle-check";
  import CircleDashed from "@lucide/svelte/icons/circle-dashed";
  import type { Snippet } from "svelte";

  interface Props {
    title: string;
    text: string;
    isDone?: boolean;
    action?: Snippet;
    children?: Snippet;
  }

  let { title, text, isDone, action, children }: Props = $props();
</script>

<li data-tone={isDone ? "success" : "neutral"}>
  {#if isDone}<CircleCheck size={18} />{:else}<CircleDashed size={18} />{/if}
  <div class="text">
    <b class={{ muted: isDone }}>{title}<span class="sr-only">{isDone ? ": done" : ": to do"}</span></b>
    {#if !isDone}
      <p class="muted">{text}</p>
      {@render children?.()}
    {/if}
  </div>
  {#if !isDone}{@render action?.()}{/if}
</li>

<style>
  li {
    display: flex;
    gap: 12px;
    padding: 12px 0;
    border-top: 1px solid var(--border);
    font-size: var(--text-sm);
    > :global(svg) {
      flex: none;
      margin-top: 1px;
      color: var(--tone);
    }
    > :global(.button) {
      align-self: center;
    }
  }
  .text {
    flex: 1;
    min-width: 0;
  }
  b {
    font-weight: 500;
  }
</style>
