<!-- One filter of a list. With `options` it is chosen from a menu, and otherwise typed. An empty value means "any". -->
<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import X from "@lucide/svelte/icons/x";
  import { Popover } from "bits-ui";
  import Button from "./Button.svelte";
  import Menu from "./Menu.svelte";
  import { labelOf, valueOf, type Option } from "./types";

  interface Props {
    label: string;
    value?: string;
    /** Shown instead of the value, such as the name that belongs to an id. */
    valueLabel?: string;
    options?: readonly Option[];
    onchange: (value: string) => void;
  }

  let { label, value = "", valueLabel, options, onchange }: Props = $props();
  let isOpen = $state(false);
  let text = $derived(value);

  const shown = $derived(valueLabel ?? labelOf(options?.find((option) => valueOf(option) === value) ?? value));

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    isOpen = false;
    onchange(text.trim());
  }
</script>

{#snippet trigger(props: Record<string, unknown>)}
  <button {...props} type="button">
    {#if !value}<Plus size={13} />{/if}
    {label}
    {#if value}<b class="truncate">{shown}</b>{/if}
  </button>
{/snippet}

<span class={["chip", { active: value }]}>
  {#if options}
    <Menu
      {label}
      {trigger}
      align="start"
      items={options.map((option) => ({
        label: labelOf(option),
        checked: valueOf(option) === value,
        onselect: () => onchange(valueOf(option)),
      }))}
    />
  {:else}
    <Popover.Root bind:open={isOpen}>
      <Popover.Trigger>{#snippet child({ props })}{@render trigger(props)}{/snippet}</Popover.Trigger>
      <Popover.Portal to="main">
        <Popover.Content
          class="popover"
          role="dialog"
          aria-label="{label} filter"
          align="start"
          sideOffset={4}
          collisionPadding={8}
        >
          <form {onsubmit}>
            <input aria-label={label} autocomplete="off" spellcheck="false" bind:value={text} />
            <Button type="submit" variant="primary">Apply</Button>
          </form>
        </Popover.Content>
      </Popover.Portal>
    </Popover.Root>
  {/if}
  {#if value}
    <button type="button" class="clear" aria-label="Clear the {label} filter" onclick={() => onchange("")}>
      <X size={13} />
    </button>
  {/if}
</span>

<style>
  .chip {
    display: inline-flex;
    max-width: 100%;
    height: calc(var(--control-height) - 4px);
    border: 1px dashed var(--border-strong);
    border-radius: 99px;
    color: var(--muted);
    font-size: var(--text-sm);
    &:hover,
    &.active {
      background: var(--hover);
    }
    &.active {
      border-style: solid;
    }
  }
  button {
    display: flex;
    align-items: center;
    gap: 5px;
    min-width: 0;
    padding: 0 10px;
    border-radius: inherit;
    white-space: nowrap;
    .active &:not(.clear) {
      padding-right: 0;
    }
  }
  b {
    max-width: 200px;
    color: var(--text);
    font-weight: 500;
  }
  .clear {
    flex: none;
    padding: 0 7px 0 6px;
  }
  form {
    display: flex;
    gap: 6px;
    padding: 4px;
  }
</style>
