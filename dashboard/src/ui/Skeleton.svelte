<!-- Stands in for content that is loading. It appears after a delay, so that fast loads do not flicker. -->
<script lang="ts">
  let { lines = 4 }: { lines?: number } = $props();
</script>

<div class="skeleton" aria-busy="true">
  <span class="sr-only">Loading…</span>
  {#each { length: lines }, index (index)}<i style:width="{[92, 68, 80, 54][index % 4]}%"></i>{/each}
</div>

<style>
  .skeleton {
    display: grid;
    gap: 18px;
    padding: 16px 0;
    animation: appear 0.2s 0.15s backwards;
  }
  i {
    height: 14px;
    border-radius: var(--radius-sm);
    background: var(--selected);
    animation: appear 0.9s ease-in-out infinite alternate;
  }
  @keyframes appear {
    from {
      opacity: 0;
    }
  }
</style>
