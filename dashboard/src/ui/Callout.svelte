<!-- A notice within a screen. With `alert`, screen readers announce it when it appears. -->
<script lang="ts">
  import CircleAlert from "@lucide/svelte/icons/circle-alert";
  import CircleCheck from "@lucide/svelte/icons/circle-check";
  import Info from "@lucide/svelte/icons/info";
  import TriangleAlert from "@lucide/svelte/icons/triangle-alert";
  import type { Snippet } from "svelte";
  import type { Tone } from "./types";

  interface Props {
    tone?: Tone;
    title?: string;
    alert?: boolean;
    children: Snippet;
    actions?: Snippet;
  }

  let { tone = "info", title, alert, children, actions }: Props = $props();
  const ICONS = { success: CircleCheck, warning: TriangleAlert, danger: CircleAlert, info: Info, neutral: Info };
  const Icon = $derived(ICONS[tone]);
</script>

<div class="callout" data-tone={tone} role={alert ? "alert" : undefined}>
  <Icon size={16} />
  <div class="text">
    {#if title}<b>{title}</b>{/if}
    {@render children()}
  </div>
  {#if actions}<div class="row">{@render actions()}</div>{/if}
</div>

<style>
  .callout {
    display: flex;
    flex-wrap: wrap;
    gap: 8px 10px;
    padding: 10px 14px;
    border: 1px solid color-mix(in srgb, var(--tone) 22%, var(--surface));
    border-radius: 10px;
    background: color-mix(in srgb, var(--tone) 6%, var(--surface));
    font-size: var(--text-sm);
    > :global(svg) {
      margin-top: 2px;
      color: var(--tone);
    }
  }
  .text {
    flex: 1 1 220px;
    min-width: 0;
    overflow-wrap: anywhere;
    :global(a) {
      text-decoration: underline;
    }
  }
  b {
    display: block;
  }
  .row {
    margin-block: -4px;
  }
</style>
