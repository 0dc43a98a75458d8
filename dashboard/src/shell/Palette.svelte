<!-- The command palette. Typed text either matches a command or is searched for. -->
<script lang="ts">
  import Search from "@lucide/svelte/icons/search";
  import { Command, Dialog } from "bits-ui";
  import { tick } from "svelte";
  import { matchingCommands, type CommandGroup } from "./commands";
  import { overlays } from "./overlays.svelte";
  import { PaletteResults } from "./palette-results.svelte";
  import { find, screenForId } from "./search.svelte";
  import { can } from "./session.svelte";

  let input = $state("");
  let selected = $state("");

  const text = $derived(input.trim());
  const results = new PaletteResults(() => text);
  // Results are last, so that their arrival does not change what Enter does.
  const groups = $derived([...matchingCommands(text), ...(text ? [searchGroup(text)] : []), ...results.groups]);

  function searchGroup(text: string): CommandGroup {
    const screen = screenForId(text);
    const label = screen ? `Open ${screen} ${text}` : `Search for “${text}”`;
    return { heading: "Search", commands: [{ label, icon: Search, run: () => find(text) }] };
  }

  const close = () => (overlays.palette = false);

  async function run(command: () => unknown) {
    close();
    // The focus returns to the page first, so that a dialog that the command opens keeps it.
    await tick();
    const before = location.hash;
    command();
    if (location.hash !== before || document.activeElement === document.body)
      document.querySelector("main")?.focus({ preventScroll: true });
  }

  /** Handles Enter from the state rather than from the list, which lags behind fast typing. */
  function onkeydown(event: KeyboardEvent) {
    if (event.key !== "Enter" || event.isComposing) return;
    event.preventDefault();
    event.stopPropagation();
    const commands = groups.flatMap((group) => group.commands);
    const command = commands.find(({ label }) => label === selected) ?? commands[0];
    if (command) run(command.run);
  }
</script>

<Dialog.Root bind:open={() => true, close}>
  <Dialog.Overlay class="backdrop" />
  <Dialog.Content class="palette" aria-label="Command palette">
    <Command.Root label="Search or run a command" shouldFilter={false} vimBindings={false} loop bind:value={selected}>
      <div class="query">
        <Search size={16} />
        <Command.Input
          bind:value={input}
          aria-controls="palette-results"
          placeholder={can("help") ? "Search by name, address, reference or id…" : "Go to a page, or paste an id…"}
          {onkeydown}
        />
      </div>
      <Command.List id="palette-results" class="results" aria-label="Results" tabindex={0}>
        <Command.Viewport>
          {#each groups as { heading, commands } (heading)}
            <Command.Group value={heading}>
              <Command.GroupHeading class="heading">{heading}</Command.GroupHeading>
              <Command.GroupItems>
                {#each commands as command (command.label)}
                  <Command.Item class="popover-item" value={command.label} onSelect={() => run(command.run)}>
                    <command.icon size={15} />
                    <span class="truncate">{command.label}</span>
                    {#if command.detail}<small>{command.detail}</small>{/if}
                  </Command.Item>
                {/each}
              </Command.GroupItems>
            </Command.Group>
          {/each}
        </Command.Viewport>
      </Command.List>
    </Command.Root>
    <small class="keys"><kbd>↑</kbd><kbd>↓</kbd> Select <kbd>Enter</kbd> Open <kbd>Esc</kbd> Close</small>
  </Dialog.Content>
</Dialog.Root>

<style>
  :global {
    .palette {
      position: fixed;
      inset: 12vh 0 auto;
      z-index: var(--layer-dialog);
      width: min(620px, 100% - 24px);
      margin: auto;
      overflow: hidden;
      border: 1px solid var(--border);
      border-radius: 14px;
      background: var(--surface-raised);
      box-shadow: var(--shadow-lg);
      &,
      [data-command-root],
      input {
        outline: 0;
      }
      input {
        flex: 1;
        height: 50px;
        border: 0;
        background: none;
        box-shadow: none;
        font-size: 15px;
      }
      .results {
        max-height: min(380px, 55vh);
        padding: 0 6px 6px;
        overflow-y: auto;
        outline-offset: -2px;
      }
      .heading {
        padding: 10px 8px 4px;
        color: var(--muted);
        font-size: var(--text-xs);
        font-weight: 500;
      }
      .popover-item {
        min-height: 36px;
        gap: 10px;
      }
    }
  }
  .query {
    display: flex;
    align-items: center;
    padding-left: 14px;
    border-bottom: 1px solid var(--border);
    color: var(--muted);
  }
  .keys {
    display: flex;
    align-items: center;
    gap: 5px;
    padding: 8px 14px;
    border-top: 1px solid var(--border);
    kbd:nth-child(n + 3) {
      margin-left: 10px;
    }
  }
</style>
