<!-- Offers to load an email's images, if it has any on other hosts. -->
<script lang="ts">
  import Image from "@lucide/svelte/icons/image";
  import Button from "./Button.svelte";
  import { hasBlockedImages } from "./email-images";

  let { html, isLoaded = $bindable() }: { html: string; isLoaded: boolean } = $props();
</script>

{#if !isLoaded && hasBlockedImages(html)}
  <div class="row">
    <Button size="sm" icon={Image} onclick={() => (isLoaded = true)}>Load images</Button>
    <small>Their hosts will see that someone looked. Only images with an https address load.</small>
  </div>
{/if}
