<!-- The public URL, the allowed origins, the use of the outbox and the environments. -->
<script lang="ts">
  import { entryNamed, listAt, publicUrl, readSettings, type Entry } from "../api/settings";
  import Button from "../ui/Button.svelte";
  import Card from "../ui/Card.svelte";
  import CopyId from "../ui/CopyId.svelte";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import { confirmDeletion } from "./actions";
  import AllowedOrigins from "./AllowedOrigins.svelte";
  import EntryList from "./EntryList.svelte";
  import EntryProblem from "./EntryProblem.svelte";
  import EnvironmentDialog from "./EnvironmentDialog.svelte";
  import PublicUrlButton from "./PublicUrlButton.svelte";
  import ReadOnlyNotice from "./ReadOnlyNotice.svelte";

  const removeUrl = (entry: Entry) =>
    confirmDeletion(entry, "Remove", "Remove the public URL", "Email is no longer tracked, and new links are local.");

  function describeEnvironment(entry: Entry): string {
    const allowed = listAt(entry, "allow");
    const inbox = entry.values.inbox ? " Inbox messages are delivered." : "";
    if (allowed.includes("*")) return "Sends to everyone.";
    return allowed.length
      ? `Sends to ${allowed.join(", ")}. The rest goes to the outbox.${inbox}`
      : `Everything goes to the outbox.${inbox}`;
  }
</script>

<PageHeader description="These settings apply to all tenants, within seconds and without a restart." />
<Load from={readSettings}>
  {#snippet children(settings)}
    {const entry = $derived(entryNamed(settings, "http", "public_url"))}
    {const url = $derived(publicUrl(settings))}
    <ReadOnlyNotice {settings} />
    <Card title="Public URL" description="Unsubscribe links, tracked links and providers’ receipts all need it.">
      {#snippet actions()}
        <PublicUrlButton {settings} />
        {#if settings.editable && entry.etag}
          <Button size="sm" variant="danger" onclick={() => removeUrl(entry)}>Remove</Button>
        {/if}
      {/snippet}
      <div>
        {#if url}<CopyId value={url} label="the public URL" />{:else}<span class="muted">Not set</span>{/if}
        {#if entry.read_only}<small>Set by {entry.read_only}</small>{/if}
      </div>
      <EntryProblem {entry} />
    </Card>
    <AllowedOrigins {settings} />
    <EntryList
      {settings}
      section="environments"
      title="Environments"
      description="Each has its own templates, workflows and API keys. Two are built in: live sends to everyone, and test to the outbox."
      noun="environment"
      builtIn={["live", "test"]}
      deletionEffect="It can no longer be selected or get API keys. Revoke its keys first."
    >
      {#snippet summary(environment)}{describeEnvironment(environment)}{/snippet}
      {#snippet dialog(props)}<EnvironmentDialog {...props} />{/snippet}
    </EntryList>
  {/snippet}
</Load>
