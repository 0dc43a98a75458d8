<!-- Loads data and renders it, with loading and error states. See `Resource` for when it reloads. -->
<script lang="ts" generics="T">
  import type { Snippet } from "svelte";
  import ErrorState from "./ErrorState.svelte";
  import { Resource } from "./resource.svelte";
  import Skeleton from "./Skeleton.svelte";

  let { from, every, children }: { from: () => Promise<T>; every?: number; children: Snippet<[T]> } = $props();

  const resource = new Resource(
    () => from(),
    () => every,
  );
</script>

{#if resource.error}<ErrorState message={resource.error.message} onretry={resource.reload} />{/if}
{#if resource.hasLoaded}{@render children(resource.value as T)}{:else if !resource.error}<Skeleton />{/if}
