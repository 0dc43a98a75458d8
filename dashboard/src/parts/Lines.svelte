<script>
  import Badge from "./Badge.svelte";
  import Pages from "./Pages.svelte";
  import Time from "./Time.svelte";
  let { of, empty } = $props();
</script>

<Pages path="/admin/api/{of}" heads={["When", "Who", "What", "Why", "Answer"]} {empty}>
  {#snippet row(it)}<td><Time at={it.at} /></td><td>{it.who}</td><td><code>{it.what}</code></td><td>{it.why}</td><td>
      {#if it.status}<Badge tone={it.status < 300 ? "good" : "warn"} text={it.status} />{/if}
    </td>{/snippet}
</Pages>
