<script lang="ts">
  import Button from "../ui/Button.svelte";
  import Modal from "../ui/Modal.svelte";
  import { overlays } from "./overlays.svelte";
  import { SECTIONS, tabsOf } from "./routes";
  import { PALETTE_KEYS } from "./shortcuts";

  const shortcuts: [string, ...string[]][] = [
    ["Search or run a command", "/", "or", PALETTE_KEYS],
    ["Next row", "J", "or", "↓"],
    ["Previous row", "K", "or", "↑"],
    ["Open the row", "Enter"],
    ["Close a dialog or panel", "Esc"],
    ...SECTIONS.filter(({ name }) => tabsOf(name).length).map(({ name, key }): [string, ...string[]] => [
      `Go to ${name}`,
      "G",
      "then",
      key.toUpperCase(),
    ]),
  ];
  const close = () => (overlays.shortcuts = false);
</script>

<Modal title="Keyboard shortcuts" onclose={close}>
  <dl class="stack" style:--gap="8px">
    {#each shortcuts as [action, first, conjunction, second] (action)}
      <div class="row spread">
        <dt>{action}</dt>
        <dd class="row muted">
          <kbd>{first}</kbd>{#if second}{conjunction}<kbd>{second}</kbd>{/if}
        </dd>
      </div>
    {/each}
  </dl>
  <div class="row end"><Button onclick={close}>Close</Button></div>
</Modal>

<style>
  dl {
    font-size: var(--text-sm);
  }
</style>
