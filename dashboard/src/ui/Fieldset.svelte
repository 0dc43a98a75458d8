<!-- A legend, a hint and an error around several controls. -->
<script lang="ts">
  import type { Snippet } from "svelte";

  interface Props {
    legend: string;
    hint?: string;
    error?: string;
    disabled?: boolean;
    children: Snippet;
  }

  let { legend, hint, error, disabled, children }: Props = $props();
  const id = $props.id();
</script>

<fieldset class="stack bare" aria-describedby={error || hint ? id : undefined} {disabled}>
  <legend>{legend}</legend>
  {@render children()}
  {#if error || hint}<small {id} class={{ error }} aria-live="polite">{error || hint}</small>{/if}
</fieldset>

<style>
  fieldset {
    --gap: 8px;
  }
  legend {
    padding: 0 0 6px;
    font-size: var(--text-sm);
    font-weight: 600;
  }
</style>
