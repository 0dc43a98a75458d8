<script>
  let { heads, rows, empty, row } = $props();
  // For narrow screens, where the cells stand below each other.
  const label = (tr) => [...tr.cells].forEach((cell, at) => (cell.dataset.head = heads[at] ?? ""));
</script>

{#if rows.length}
  <!-- svelte-ignore a11y_no_noninteractive_tabindex (what scrolls has to be reached by keys) -->
  <div class="table" tabindex="0">
    <table>
      <thead>
        <tr>
          {#each heads as head}<th>{head}</th>{/each}
        </tr>
      </thead><tbody>
        {#each rows as it, at (it.id ?? at)}<tr {@attach label}>{@render row(it)}</tr>{/each}
      </tbody>
    </table>
  </div>
{:else}<p class="empty">{empty}</p>{/if}
