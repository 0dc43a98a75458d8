<script>
  let { at } = $props();
  const FORM = {
    month: "short",
    day: "numeric",
    hour: "2-digit",
    minute: "2-digit",
    second: "2-digit",
    hourCycle: "h23",
  };
</script>

{#if at}<time title={new Date(at).toISOString()}>{new Date(at).toLocaleString("en", FORM)}</time>{:else}–{/if}
