<!-- A `Menu` that is downloaded after the first paint. Until then its trigger is disabled. -->
<script lang="ts">
  import type { ComponentProps } from "svelte";
  import type Menu from "../ui/Menu.svelte";

  let props: ComponentProps<typeof Menu> = $props();
</script>

{#await import("../ui/Menu.svelte")}{@render props.trigger?.({ disabled: true })}{:then { default: Loaded }}<Loaded
    {...props}
  />{/await}
