<!-- Previous and Next for a list with cursors. The last of `cursors` is the current page's. -->
<script lang="ts">
  import ChevronLeft from "@lucide/svelte/icons/chevron-left";
  import ChevronRight from "@lucide/svelte/icons/chevron-right";
  import Button from "./Button.svelte";

  let { cursors = $bindable(), next }: { cursors: string[]; next?: string | null } = $props();
</script>

{#if cursors.length || next}
  <div class="row spread">
    <small>Page {cursors.length + 1}</small>
    <div class="row">
      <Button size="sm" icon={ChevronLeft} disabled={!cursors.length} onclick={() => (cursors = cursors.slice(0, -1))}>
        Previous
      </Button>
      <Button
        size="sm"
        disabled={!next || next === cursors.at(-1)}
        onclick={() => next && (cursors = [...cursors, next])}
      >
        Next <ChevronRight size={14} />
      </Button>
    </div>
  </div>
{/if}
