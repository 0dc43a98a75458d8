<!-- A button that says what it will do and asks why, for those who have the right. -->
<script>
  import { app, may } from "../app.svelte.js";
  let { right = "operate", ...asking } = $props();
</script>

{#if may(right)}<button type="button" class={{ danger: asking.danger }} onclick={() => (app.asking = { ...asking })}>
    {asking.label}
  </button>{/if}
