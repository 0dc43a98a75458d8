<script>
  import { number } from "../words.js";
  let { rows, empty = "None." } = $props();
  const most = $derived(Math.max(1, ...rows.map(([, count]) => count)));
</script>

<div class="bars">
  {#each rows as [name, count, line]}<span>{name}</span><i style:width="{(100 * count) / most}%"></i><b>
      {number(count)}
    </b>{#if line}<em>{line}</em>{/if}{:else}<p class="faint">{empty}</p>{/each}
</div>
