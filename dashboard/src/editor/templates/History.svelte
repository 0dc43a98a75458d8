<!-- A template's saved versions and publications, from which it can be rolled back. -->
<script lang="ts">
  import type { Template, TemplateHistory } from "../../api/templates";
  import { can } from "../../shell/session.svelte";
  import ActorName from "../../ui/ActorName.svelte";
  import Badge from "../../ui/Badge.svelte";
  import Button from "../../ui/Button.svelte";
  import Card from "../../ui/Card.svelte";
  import StatusBadge from "../../ui/StatusBadge.svelte";
  import Table from "../../ui/Table.svelte";
  import Time from "../../ui/Time.svelte";
  import { ACTIONS_COLUMN } from "../../ui/types";
  import Diff from "../code/Diff.svelte";
  import { confirmDelete, confirmPublish, confirmUnpublish } from "./actions";
  import type { TemplateDraft } from "./draft.svelte";
  import { shortVersion } from "./labels";

  interface Props {
    draft: TemplateDraft;
    /** Runs an action and shows its failure. */
    attempt: (action: () => Promise<void>) => void;
    onopen: (version: Template) => void;
  }
  let { draft, attempt, onopen }: Props = $props();
  let compared = $state.raw<Template>();

  async function compare(version: string) {
    compared = await draft.read(version);
    if (!compared) throw new Error("That version is no longer in the history.");
  }
</script>

<div class="split">
  <div class="stack">
    <Table
      label="Versions"
      columns={["Version", "Saved", ACTIONS_COLUMN]}
      rows={draft.history.data}
      empty="No version has been saved yet."
    >
      {#snippet row({ version, author, created_at }: TemplateHistory["data"][number])}
        {const isLive = $derived(version === draft.live?.live)}
        {const wasLive = $derived(draft.history.publications.some((publication) => publication.version === version))}
        {const label = $derived(wasLive ? "Roll back" : "Publish")}
        <td>
          <code>{shortVersion(version)}</code>
          {#if isLive}<StatusBadge state="live" />{:else if !wasLive}<Badge tone="info">Draft</Badge>{/if}
        </td>
        <td><Time at={created_at} /><small><ActorName id={author} /></small></td>
        <td>
          <div class="row">
            {#if !isLive}<Button size="sm" onclick={() => attempt(() => compare(version))}>Compare</Button>{/if}
            {#if isLive}
              <Button permission="edit" size="sm" onclick={() => confirmUnpublish(draft)}>Unpublish</Button>
            {:else}
              <Button permission="edit" size="sm" onclick={() => attempt(() => confirmPublish(draft, version, label))}>
                {label}
              </Button>
            {/if}
          </div>
        </td>
      {/snippet}
    </Table>
    {#if compared}
      {const version = $derived(compared)}
      <div class="row spread" {@attach (element) => version && element.scrollIntoView({ block: "nearest" })}>
        <h2>From the live version to {shortVersion(version.version)}</h2>
        <Button permission="edit" onclick={() => onopen(version)}>Edit this version</Button>
      </div>
      <Diff before={draft.live?.files ?? {}} after={version.files} empty="It has the same files as the live version." />
    {/if}
  </div>
  {#if draft.history.data.length}
    <Card title="Publications">
      <ol class="timeline">
        {#each draft.history.publications as publication (publication)}
          <li>
            <b>{publication.version ? `Published ${shortVersion(publication.version)}` : "Unpublished"}</b><small>
              <ActorName id={publication.author} />, <Time at={publication.at} />
            </small>
          </li>
        {:else}<li class="muted">None yet.</li>{/each}
      </ol>
      {#if can("edit")}
        <div class="row">
          <Button variant="danger" onclick={() => confirmDelete(draft)}>Delete all versions</Button>
        </div>
      {/if}
    </Card>
  {/if}
</div>
