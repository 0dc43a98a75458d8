<!-- The call that triggers a workflow's published version with sample data. -->
<script lang="ts">
  import { readWorkflow } from "../api/workflows";
  import { session } from "../shell/session.svelte";
  import Callout from "../ui/Callout.svelte";
  import Load from "../ui/Load.svelte";
  import { readTemplates, templateNames } from "../workflows/data/samples";
  import CallExample from "./CallExample.svelte";
  import { workflowExample } from "./examples";

  let { name, hasChanges }: { name: string; hasChanges: boolean } = $props();

  async function load() {
    const workflow = await readWorkflow(name);
    if (!workflow) return undefined;
    const templates = await readTemplates(templateNames(workflow.definition), "live");
    return { problems: workflow.problems, example: workflowExample(workflow, templates, session.user?.name ?? "") };
  }
</script>

<Load from={load}>
  {#snippet children(published)}
    <div class="stack">
      {#if published}
        {#if published.problems}
          <Callout tone="warning">
            This workflow has problems, so Belfry may refuse the call. Correct them first.
          </Callout>
        {:else if hasChanges}
          <Callout tone="neutral">This call runs the published version, without the draft’s changes.</Callout>
        {/if}
        <CallExample example={published.example} />
      {:else}<Callout tone="neutral">Publish this workflow to get the call that triggers it.</Callout>{/if}
    </div>
  {/snippet}
</Load>
