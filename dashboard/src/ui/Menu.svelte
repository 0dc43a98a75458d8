<!-- A dropdown menu. The default trigger is a "…" button. Without items, nothing is shown. -->
<script lang="ts">
  import Check from "@lucide/svelte/icons/check";
  import Ellipsis from "@lucide/svelte/icons/ellipsis";
  import { DropdownMenu } from "bits-ui";
  import type { Snippet } from "svelte";
  import { missingRole } from "../shell/session.svelte";
  import Button from "./Button.svelte";
  import type { MenuEntry } from "./types";

  interface Props {
    /** The accessible name of the menu and of the default trigger. */
    label: string;
    items: MenuEntry[];
    align?: "start" | "end";
    /** Must spread its argument on a button. */
    trigger?: Snippet<[Record<string, unknown>]>;
  }

  let { label, items, align = "end", trigger }: Props = $props();
  const entries = $derived(items.filter((entry) => !!entry));
</script>

{#if entries.some((entry) => entry !== "separator")}
  <DropdownMenu.Root>
    <DropdownMenu.Trigger>
      {#snippet child({ props })}
        {#if trigger}{@render trigger(props)}
        {:else}<Button {...props} variant="ghost" size="sm" icon={Ellipsis} aria-label={label} />{/if}
      {/snippet}
    </DropdownMenu.Trigger>
    <DropdownMenu.Portal to="main">
      <DropdownMenu.Content
        class="popover"
        aria-label={label}
        {align}
        sideOffset={4}
        collisionPadding={8}
        preventScroll={false}
      >
        {#each entries as entry, index (index)}
          {#if entry === "separator"}<DropdownMenu.Separator class="menu-separator" />
          {:else}
            {const role = $derived(missingRole(entry.permission))}
            <DropdownMenu.Item onSelect={entry.onselect} textValue={entry.label} disabled={!!role}>
              {#snippet child({ props })}
                <div
                  {...props}
                  {...entry.checked !== undefined && { role: "menuitemradio", "aria-checked": entry.checked }}
                  class="popover-item"
                  data-tone={entry.danger && !role ? "danger" : undefined}
                >
                  {#if entry.icon}<entry.icon size={15} />{/if}
                  <span class="truncate">{entry.label}</span>
                  {#if role}<small>{role} role</small>{/if}
                  {#if entry.checked}<Check size={14} />{/if}
                </div>
              {/snippet}
            </DropdownMenu.Item>
          {/if}
        {/each}
      </DropdownMenu.Content>
    </DropdownMenu.Portal>
  </DropdownMenu.Root>
{/if}

<style>
  :global(.menu-separator) {
    margin: 4px -4px;
    border-top: 1px solid var(--border);
  }
</style>
