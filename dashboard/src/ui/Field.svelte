<!-- A label, a hint and an error around a control. Without children, the control is an input. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import type { HTMLInputAttributes } from "svelte/elements";

  interface Props extends Omit<HTMLInputAttributes, "children"> {
    label: string;
    hint?: string;
    error?: string;
    /** Gets the attributes that tie the control to the label and the hint. */
    children?: Snippet<[{ id: string; "aria-describedby"?: string; "aria-invalid"?: true }]>;
  }

  let { label, hint, error, children, value = $bindable(), ...input }: Props = $props();
  const id = $props.id();
  const control = $derived({
    id,
    "aria-describedby": error || hint ? `${id}-hint` : undefined,
    "aria-invalid": error ? (true as const) : undefined,
  });
</script>

<div class="field">
  <label for={id}>{label}</label>
  {#if children}{@render children(control)}{:else}<input autocomplete="off" {...control} {...input} bind:value />{/if}
  {#if error || hint}<small id="{id}-hint" class={{ error }} aria-live="polite">{error || hint}</small>{/if}
</div>

<style>
  .field {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    align-content: start;
    gap: 6px;
  }
  label {
    font-size: var(--text-sm);
    font-weight: 500;
  }
</style>
