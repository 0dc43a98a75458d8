<script lang="ts">
  import type { Destination } from "../api/recipients";
  import { link } from "../shell/router.svelte";
  import ChannelIcon from "../ui/ChannelIcon.svelte";
  import Table from "../ui/Table.svelte";

  let { destinations }: { destinations: Destination[] } = $props();
</script>

<Table
  label="Destinations"
  rows={destinations}
  columns={["Destination", "Channel", "Address", "Brand"]}
  empty="No chat or webhook destinations"
>
  {#snippet row({ id, channel, address, brand, gone })}
    <td>{id}</td>
    <td><ChannelIcon {channel} labelled /></td>
    <td>
      <code>{address}</code>
      {#if gone}<small class="error">The webhook was deleted. Nothing is sent until its URL is replaced.</small>{/if}
    </td>
    <td class={{ muted: !brand }}>
      {#if brand}<a href={link("brands", brand)}>{brand}</a>{:else}All brands{/if}
    </td>
  {/snippet}
</Table>
