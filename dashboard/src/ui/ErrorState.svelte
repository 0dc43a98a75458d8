<script lang="ts">
  import Button from "./Button.svelte";
  import Callout from "./Callout.svelte";

  let { message, onretry }: { message: string; onretry?: () => void } = $props();
</script>

{#snippet retry()}<Button size="sm" onclick={onretry}>Try again</Button>{/snippet}
<Callout tone="danger" alert actions={onretry && retry}>{message}</Callout>
