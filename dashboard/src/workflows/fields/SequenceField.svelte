<!-- The `sequence` of a trigger or a cancellation. The value is absent or null while the field is empty. -->
<script lang="ts">
  import Field from "../../ui/Field.svelte";

  let { value = $bindable() }: { value?: number | null } = $props();
</script>

<Field
  label="Sequence"
  type="number"
  placeholder="Optional"
  hint="The highest number wins, in whatever order the requests arrive."
  bind:value
/>
