<!-- The browser's own select, styled. It needs an `aria-label`, or a `Field` around it. -->
<script lang="ts" generics="T extends string">
  import ChevronDown from "@lucide/svelte/icons/chevron-down";
  import type { HTMLSelectAttributes } from "svelte/elements";
  import { labelOf, valueOf, type Option } from "./types";

  interface Props extends HTMLSelectAttributes {
    options: readonly Option<T>[];
    value?: T;
  }

  let { options, value = $bindable(), ...rest }: Props = $props();
</script>

<span class="select">
  <select {...rest} bind:value>
    {#each options as option (valueOf(option))}<option value={valueOf(option)}>{labelOf(option)}</option>{/each}
  </select>
  <ChevronDown size={14} />
</span>

<style>
  .select {
    position: relative;
    display: inline-flex;
    align-items: center;
    min-width: 0;
    max-width: 100%;
    :global(svg) {
      position: absolute;
      right: 9px;
      color: var(--muted);
      pointer-events: none;
    }
  }
  select {
    width: 100%;
    padding-right: 28px;
    appearance: none;
    text-overflow: ellipsis;
  }
</style>
