<!-- One figure with its label. Put several in an element with the class `stats`. -->
<script lang="ts">
  import type { Tone } from "./types";

  interface Props {
    label: string;
    value: string;
    note?: string;
    /** A tooltip. */
    title?: string;
    tone?: Tone;
    href?: string;
    /** Without a border, for use in a card. */
    plain?: boolean;
  }

  let { label, value, note, title, tone, href, plain }: Props = $props();
</script>

<svelte:element this={href ? "a" : "div"} {href} {title} class={["stat", { boxed: !plain }]}>
  <span class="muted">{label}</span>
  <strong data-tone={tone}>{value}</strong>
  {#if note}<small>{note}</small>{/if}
</svelte:element>

<style>
  .stat {
    display: grid;
    align-content: start;
    gap: 2px;
    min-width: 0;
    color: inherit;
    font-size: var(--text-sm);
    text-decoration: none;
  }
  strong {
    font-size: 18px;
    letter-spacing: -0.02em;
    line-height: 1.3;
    &[data-tone] {
      color: var(--tone);
    }
  }
  .boxed {
    padding: 14px 16px;
    border: 1px solid var(--border);
    border-radius: var(--radius-lg);
    background: var(--surface);
    strong {
      font-size: 24px;
    }
  }
  a.boxed:hover {
    border-color: var(--border-strong);
    background: var(--bg-subtle);
  }
</style>
