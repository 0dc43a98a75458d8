<!-- Opens the form for `http.public_url`, if that can be changed. -->
<script lang="ts">
  import { entryNamed, publicUrl, type Settings } from "../api/settings";
  import Button from "../ui/Button.svelte";
  import { PUBLIC_URL_FIELD } from "./http-fields";
  import SettingDialog from "./SettingDialog.svelte";

  let { settings }: { settings: Settings } = $props();

  const entry = $derived(entryNamed(settings, "http", "public_url"));
  const title = $derived(publicUrl(settings) ? "Change public URL" : "Set public URL");
  let isOpen = $state(false);
</script>

{#if settings.editable && !entry.read_only}<Button size="sm" onclick={() => (isOpen = true)}>{title}</Button>{/if}
{#if isOpen}<SettingDialog
    {title}
    {settings}
    {entry}
    fields={[PUBLIC_URL_FIELD]}
    onclose={() => (isOpen = false)}
  />{/if}
