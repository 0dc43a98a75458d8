<!-- A channel's icon. Its name is visible with `labelled`, and otherwise a tooltip. `tile` draws a box around it. -->
<script lang="ts">
  import { channelIcon } from "./channel-icons";
  import { channelLabel } from "./channels";

  let { channel, labelled, tile }: { channel: string; labelled?: boolean; tile?: boolean } = $props();
  const Icon = $derived(channelIcon(channel));
  const name = $derived(channelLabel(channel));
</script>

{#if labelled}<span class="channel"><Icon size={15} />{name}</span>
{:else}<span class={tile ? "tile" : "channel"} role="img" aria-label={name} title={name}><Icon size={15} /></span>{/if}

<style>
  .channel {
    display: inline-flex;
    flex: none;
    align-items: center;
    gap: 6px;
    vertical-align: middle;
    white-space: nowrap;
    :global(svg) {
      color: var(--muted);
    }
  }
</style>
