<!-- The dialogs that can open on any screen. -->
<script lang="ts">
  import { pendingAction } from "../ui/confirm.svelte";
  import ConfirmDialog from "../ui/ConfirmDialog.svelte";
  import { overlays } from "./overlays.svelte";
  import Palette from "./Palette.svelte";
  import ShortcutHelp from "./ShortcutHelp.svelte";

  const action = $derived(pendingAction());
</script>

{#if overlays.palette}<Palette />{/if}
{#if overlays.shortcuts}<ShortcutHelp />{/if}
{#if action}{#key action}<ConfirmDialog {action} />{/key}{/if}
