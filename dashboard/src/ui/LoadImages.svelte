<!-- Offers to load an email's images, if it has any on other hosts. -->
<script lang="ts">
  import Image from "@lucide/svelte/icons/image";
  import Button from "./Button.svelte";
  import { hasBlockedImages } from "./email-images";

  let { html, isLoaded = $bindable() }: { html: string; isLoaded: boolean } = $props();
</script>

{#if !isLoaded && hasBlockedImages(html)}
  <Button
    size="sm"
    icon={Image}
    title="Loads those with an https address. Their hosts will see that someone looked."
    onclick={() => (isLoaded = true)}
  >
    Load images
  </Button>
{/if}
