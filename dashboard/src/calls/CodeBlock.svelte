<!-- Code with a button that copies it. Long lines wrap, so that all of it can be read before it is run. -->
<script lang="ts">
  import CopyButton from "../ui/CopyButton.svelte";

  let { code, label }: { code: string; label: string } = $props();
</script>

<div class="code-block" role="group" aria-label={label}>
  <pre>{code}</pre>
  <span><CopyButton value={code} label={label.toLowerCase()} /></span>
</div>

<style>
  .code-block {
    position: relative;
  }
  pre {
    padding-right: 40px;
  }
  span {
    position: absolute;
    top: 12px;
    right: 8px;
  }
</style>
