<script lang="ts">
  import Search from "@lucide/svelte/icons/search";
  import type { HTMLInputAttributes } from "svelte/elements";

  let { label, value = $bindable(""), ...rest }: HTMLInputAttributes & { label: string; value?: string } = $props();
</script>

<span class="search">
  <Search size={14} />
  <input
    type="search"
    aria-label={label}
    placeholder={label}
    autocomplete="off"
    spellcheck="false"
    {...rest}
    bind:value
  />
</span>

<style>
  .search {
    position: relative;
    display: inline-flex;
    flex: 1 1 220px;
    align-items: center;
    min-width: 0;
    :global(svg) {
      position: absolute;
      left: 10px;
      color: var(--muted);
    }
  }
  input {
    width: 100%;
    padding-left: 30px;
  }
</style>
