<!-- A sentence from the API, with its `quoted` expressions shown as code. -->
<script lang="ts">
  let { text }: { text: string } = $props();
</script>

{#each text.split(/(?<![^\s(])`(.*?)`(?![^\s.,:;?)])/s) as part, index (index)}{#if index % 2}<code>
      {part}
    </code>{:else}{part}{/if}{/each}
