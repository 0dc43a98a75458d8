<script>
  import { plain } from "../words.js";
  import Act from "./Act.svelte";
  import Pages from "./Pages.svelte";
  import Table from "./Table.svelte";
  import Time from "./Time.svelte";
  let { rows } = $props();
  const heads = ["Address", "Suppressed for", "Since", "Until", "Action"];
</script>

{#snippet row(it)}<td>{it.address}</td><td>{plain(it.kind)} {it.category}<small>{it.origin} {it.note}</small></td><td>
    <Time at={it.since} />
  </td><td><Time at={it.until} /></td>
  <td>
    <Act
      label="Lift"
      right="help"
      to="DELETE /v1/suppressions/{it.id}"
      says="Messages go to {it.address} again. Lift a STOP, a complaint or an unsubscribe only where they have asked for it."
    />
  </td>{/snippet}
{#if rows}<Table {heads} {rows} {row} />{:else}<Pages
    path="/v1/suppressions"
    {heads}
    {row}
    empty="No address is suppressed."
  />{/if}
