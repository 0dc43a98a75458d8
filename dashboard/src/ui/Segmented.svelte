<!-- A row of buttons of which one is selected. -->
<script lang="ts" generics="T extends string">
  import { labelOf, valueOf, type Option } from "./types";

  let { label, options, value = $bindable() }: { label: string; options: readonly Option<T>[]; value: T } = $props();
</script>

<div class="segmented" role="group" aria-label={label}>
  {#each options as option (valueOf(option))}
    <button type="button" aria-pressed={valueOf(option) === value} onclick={() => (value = valueOf(option))}>
      {labelOf(option)}
    </button>
  {/each}
</div>

<style>
  .segmented {
    display: inline-flex;
    flex-wrap: wrap;
    gap: 2px;
    padding: 2px;
    border-radius: var(--radius);
    background: var(--hover);
  }
  button {
    min-height: calc(var(--control-height) - 4px);
    padding: 0 10px;
    border-radius: var(--radius-sm);
    color: var(--muted);
    font-size: var(--text-sm);
    font-weight: 500;
    &:hover {
      color: var(--text);
    }
  }
  [aria-pressed="true"] {
    background: light-dark(#fff, #34343c);
    box-shadow: 0 1px 2px #0002;
    color: var(--text);
  }
</style>
