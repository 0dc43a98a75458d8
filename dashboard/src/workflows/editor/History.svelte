<!-- A workflow's published versions, which can be compared, edited and rolled back to. -->
<script lang="ts">
  import { toApiError } from "../../api/client";
  import { listVersions, readWorkflow, type Version, type Workflow } from "../../api/workflows";
  import { shortVersion } from "../../editor/templates/labels";
  import ActorName from "../../ui/ActorName.svelte";
  import Button from "../../ui/Button.svelte";
  import { confirmAction } from "../../ui/confirm.svelte";
  import Load from "../../ui/Load.svelte";
  import StatusBadge from "../../ui/StatusBadge.svelte";
  import Table from "../../ui/Table.svelte";
  import Time from "../../ui/Time.svelte";
  import { toast } from "../../ui/toast.svelte";
  import { ACTIONS_COLUMN } from "../../ui/types";
  import ChangeList from "./ChangeList.svelte";
  import Changes from "./Changes.svelte";
  import type { WorkflowDraft } from "./draft.svelte";

  let { draft, onopen }: { draft: WorkflowDraft; onopen: () => void } = $props();
  let compared = $state.raw<Workflow>();

  async function compare(version: string) {
    try {
      [compared] = await Promise.all([readWorkflow(draft.name, version), draft.refresh()]);
      if (!compared) throw new Error("That version is no longer in the history.");
    } catch (error) {
      compared = undefined;
      toast(toApiError(error).message, "danger");
    }
  }

  async function rollBack(version: string) {
    await compare(version);
    if (!compared || draft.conflict) return;
    const expected = draft.live?.version ?? null;
    confirmAction({
      label: "Roll back",
      description: `New triggers in ${draft.owner} will use version ${shortVersion(version)}. Runs that have started keep theirs.`,
      content,
      async run(options) {
        await draft.publish({ version, expected }, options);
        compared = undefined;
        return `Version ${shortVersion(version)} is published.`;
      },
    });
  }

  function edit() {
    if (compared) draft.copy.edit(compared.definition);
    toast("The draft now has that version. Undo brings back the earlier draft.");
    onopen();
  }
</script>

{#snippet content()}{#if compared}<ChangeList
      before={draft.live?.definition}
      after={compared.definition}
    />{/if}{/snippet}

<Load from={() => listVersions(draft.name)}>
  {#snippet children(rows: Version[])}
    <Table
      label="Versions"
      columns={["Version", "Published", "By", ACTIONS_COLUMN]}
      {rows}
      empty="No version has been published yet."
    >
      {#snippet row({ version, author, published_at, is_live }: Version)}
        <td>
          <code>{shortVersion(version)}</code>
          {#if is_live}<StatusBadge state="live" />{/if}
        </td>
        <td><Time at={published_at} /></td>
        <td><ActorName id={author} /></td>
        <td>
          {#if !is_live && version !== draft.live?.version}
            <div class="row">
              <Button size="sm" onclick={() => compare(version)}>Compare</Button>
              <Button size="sm" onclick={() => rollBack(version)}>Roll back</Button>
            </div>
          {/if}
        </td>
      {/snippet}
    </Table>
  {/snippet}
</Load>
{#if compared}
  <div class="row spread" {@attach (element) => compared && element.scrollIntoView({ block: "nearest" })}>
    <h2>Version {shortVersion(compared.version)}</h2>
    <Button onclick={edit}>Edit this version</Button>
  </div>
  <Changes before={draft.live?.definition} after={compared.definition} />
{/if}
