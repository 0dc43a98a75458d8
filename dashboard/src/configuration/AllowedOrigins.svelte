<!-- `http.cors_origins`: the sites whose pages may call Belfry with a recipient's token. -->
<script lang="ts">
  import { entryNamed, listAt, type Settings } from "../api/settings";
  import Button from "../ui/Button.svelte";
  import Card from "../ui/Card.svelte";
  import { confirmDeletion } from "./actions";
  import EntryProblem from "./EntryProblem.svelte";
  import { ORIGINS_FIELD } from "./http-fields";
  import SettingDialog from "./SettingDialog.svelte";

  let { settings }: { settings: Settings } = $props();

  const entry = $derived(entryNamed(settings, "http", "cors_origins"));
  const origins = $derived(Array.isArray(entry.values.value) ? listAt(entry, "value") : []);
  const title = $derived(origins.length ? "Change origins" : "Add origins");
  let isOpen = $state(false);

  function remove() {
    const effect = entry.read_only
      ? `Only the stored list is removed. The one that ${entry.read_only} sets stays in effect.`
      : "Pages on these sites can no longer call Belfry with a recipient’s token.";
    confirmDeletion(entry, "Remove", "Remove the allowed origins", effect);
  }
</script>

<Card
  title="Allowed origins"
  description="Pages on these sites may show the inbox, change preferences and register for push, with a recipient’s token (CORS)."
>
  {#snippet actions()}
    {#if settings.editable && !entry.read_only}<Button size="sm" onclick={() => (isOpen = true)}>{title}</Button>{/if}
    {#if settings.editable && entry.etag}
      <Button size="sm" variant="danger" aria-label="Remove the allowed origins" onclick={remove}>Remove</Button>
    {/if}
  {/snippet}
  {#if origins.includes("*")}<p>Any site. A page still needs a recipient’s token.</p>
  {:else if origins.length}
    <ul class="bare wraps">
      {#each origins as origin, index (index)}<li><code>{origin}</code></li>{/each}
    </ul>
  {:else}<p class="muted">None</p>{/if}
  {#if entry.read_only}<small>Set by {entry.read_only}</small>{/if}
  <EntryProblem {entry} />
</Card>

{#if isOpen}<SettingDialog {title} {settings} {entry} fields={[ORIGINS_FIELD]} onclose={() => (isOpen = false)} />{/if}
