<!-- Says that a brand is not used by requests that name none, unless the tenant has a default brand for those. -->
<script lang="ts">
  import { DEFAULT_BRAND, readBrand, saveBrand, type Brand } from "../../api/brands";
  import { link, navigate } from "../../shell/router.svelte";
  import { can } from "../../shell/session.svelte";
  import Button from "../../ui/Button.svelte";
  import Callout from "../../ui/Callout.svelte";
  import { confirmAction } from "../../ui/confirm.svelte";
  import { Resource } from "../../ui/resource.svelte";

  /** `saved` is absent while the form has unsaved changes. */
  let { id, saved }: { id: string; saved?: Brand } = $props();

  const defaultBrand = new Resource(() => readBrand(DEFAULT_BRAND));

  function copyToDefault({ name, from, reply_to, sms_from, logo_url, color, footer, data }: Brand) {
    confirmAction({
      label: "Use for all messages",
      description: `This copies ${id} to the brand “default”, which applies to every request that names none. Later changes to ${id} do not affect the copy.`,
      suggestedReason: "our own brand",
      async run(options) {
        const values = { name, from, reply_to, sms_from, logo_url, color, footer, data };
        await saveBrand(DEFAULT_BRAND, values, { ...options, revision: { etag: null } });
        navigate(link("brands", DEFAULT_BRAND));
        return `Requests that name no brand are now sent as ${name}.`;
      },
    });
  }
</script>

{#if defaultBrand.hasLoaded && !defaultBrand.value}
  <Callout>
    This brand applies only to requests that have <code>"brand": "{id}"</code>. All other messages have no brand.
    {#snippet actions()}
      {#if saved && can("edit")}<Button size="sm" onclick={() => copyToDefault(saved)}>
          Use for all messages
        </Button>{/if}
    {/snippet}
  </Callout>
{/if}
