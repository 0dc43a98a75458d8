<!-- What waits for a provider, by class, and what the provider last said of it. -->
<script>
  import { get } from "../app.svelte.js";
  import { number } from "../words.js";
  import Load from "./Load.svelte";
  import Table from "./Table.svelte";
  import Time from "./Time.svelte";
  let { provider } = $props();
  // Else it is counted anew with each of the live figures.
  const path = $derived(`/admin/api/providers/${provider}`);
</script>

{#snippet expiring(count)}<td>
    {#if count}<b>▲ {number(count)}</b>{:else}0{/if}
  </td>{/snippet}
<Load from={() => get(path)} every={10}>
  {#snippet children({ classes, counted, is_sample, words })}
    <Table
      heads={["Class", "Waiting", "Expire in 10 min", "In 60 min"]}
      rows={Object.entries(classes)}
      empty="Nothing waits."
    >
      {#snippet row([name, it])}<td>{name}</td><td>{number(it.all)}</td>{@render expiring(
          it.expire_in_10_min,
        )}{@render expiring(it.expire_in_60_min)}{/snippet}
    </Table>
    {#if is_sample}<p class="faint">Of the first {number(counted)}; more wait.</p>{/if}
    {#if words}<p>Its last words, at <Time at={words[0]} />: <code>{words[1]}</code></p>{/if}
  {/snippet}
</Load>
