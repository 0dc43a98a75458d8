<!-- An id with a button that copies it. With `short`, only its start is shown. -->
<script lang="ts">
  import CopyButton from "./CopyButton.svelte";

  let { value, label = "id", short }: { value: string; label?: string; short?: boolean } = $props();
</script>

<span class="copy">
  <code class={{ truncate: short }} title={short ? value : undefined}>{value}</code>
  <CopyButton {value} {label} />
</span>

<style>
  .copy {
    display: inline-flex;
    align-items: center;
    gap: 2px;
    max-width: 100%;
  }
  code {
    user-select: all;
  }
  .truncate {
    max-width: 14ch;
  }
</style>
