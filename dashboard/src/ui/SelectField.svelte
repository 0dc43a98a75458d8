<!-- A select with a label, a hint and an error. -->
<script lang="ts" generics="T extends string">
  import type { ComponentProps } from "svelte";
  import Field from "./Field.svelte";
  import Select from "./Select.svelte";

  type Props = ComponentProps<typeof Select<T>> & { label: string; hint?: string; error?: string };

  let { label, hint, error, value = $bindable(), ...select }: Props = $props();
</script>

<Field {label} {hint} {error}>
  {#snippet children(control)}<Select {...control} {...select} bind:value />{/snippet}
</Field>
