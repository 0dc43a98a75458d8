<script lang="ts">
  import Bell from "@lucide/svelte/icons/bell";

  let { size = 24 }: { size?: number } = $props();
</script>

<span style:--size="{size}px"><Bell size={size * 0.58} strokeWidth={2.4} /></span>

<style>
  span {
    display: grid;
    flex: none;
    place-items: center;
    width: var(--size);
    height: var(--size);
    border-radius: 28%;
    background: var(--text);
    color: var(--bg);
  }
</style>
