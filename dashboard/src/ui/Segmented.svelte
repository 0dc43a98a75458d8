<!-- A row of buttons of which one is selected. -->
<script lang="ts" generics="T extends string">
  import { labelOf, valueOf, type Option } from "./types";

  interface Props {
    label: string;
    options: readonly Option<T>[];
    value: T;
    /** `tabs` is for the views of a whole screen. */
    look?: "tabs" | "pills";
  }

  let { label, options, value = $bindable(), look = "pills" }: Props = $props();
</script>

<div class={look} role="group" aria-label={label}>
  {#each options as option (valueOf(option))}
    <button type="button" aria-pressed={valueOf(option) === value} onclick={() => (value = valueOf(option))}>
      {labelOf(option)}
    </button>
  {/each}
</div>
