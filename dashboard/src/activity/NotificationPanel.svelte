<!-- The side panel of the notification that the link's `open` names. -->
<script lang="ts">
  import Maximize from "@lucide/svelte/icons/maximize-2";
  import { link, navigate, router, withQuery } from "../shell/router.svelte";
  import Button from "../ui/Button.svelte";
  import SidePanel from "../ui/SidePanel.svelte";
  import NotificationDetail from "./detail/NotificationDetail.svelte";

  const id = $derived(router.query.open);
  let title = $state("");
</script>

{#if id}
  <SidePanel title={title || "Notification"} onclose={() => navigate(withQuery({ open: undefined }))}>
    {#snippet actions()}
      <Button variant="ghost" icon={Maximize} href={link("notification", id)} aria-label="Open as a page" />
    {/snippet}
    {#key id}<NotificationDetail {id} ontitle={(subject) => (title = subject)} />{/key}
  </SidePanel>
{/if}
