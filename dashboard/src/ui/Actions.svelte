<!-- The frequent actions as buttons. The others, and those that the user's role lacks, are in a menu after them. -->
<script lang="ts">
  import Ellipsis from "@lucide/svelte/icons/ellipsis";
  import { missingRole } from "../shell/session.svelte";
  import Button from "./Button.svelte";
  import Menu from "./Menu.svelte";
  import type { MenuEntry, MenuItem } from "./types";

  let { label, items, size }: { label: string; items: MenuEntry[]; size?: "sm" } = $props();

  const isButton = (entry: MenuEntry): entry is MenuItem =>
    !!entry && entry !== "separator" && !!entry.button && !missingRole(entry.permission);
</script>

{#each items.filter(isButton) as { label, icon, button, onselect } (label)}
  <Button {size} {icon} variant={button} onclick={onselect}>{label}</Button>
{/each}
<Menu {label} items={items.filter((entry) => !isButton(entry))}>
  {#snippet trigger(props)}<Button {...props} {size} icon={Ellipsis} aria-label={label} />{/snippet}
</Menu>
