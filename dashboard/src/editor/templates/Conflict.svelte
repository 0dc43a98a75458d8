<!-- Shows what someone else saved first, and lets the user combine it with their own edits. -->
<script lang="ts">
  import type { Template } from "../../api/templates";
  import Button from "../../ui/Button.svelte";
  import Callout from "../../ui/Callout.svelte";
  import Time from "../../ui/Time.svelte";
  import Diff from "../code/Diff.svelte";
  import type { TemplateDraft } from "./draft.svelte";
  import { mergeFiles } from "./merge";

  let { draft, theirs }: { draft: TemplateDraft; theirs: Template } = $props();
  const merged = $derived(mergeFiles(draft.savedFiles, draft.files, theirs.files));
</script>

<section
  class="stack conflict"
  aria-label="Conflict"
  {@attach (element) => element.scrollIntoView({ block: "nearest" })}
>
  <Callout tone="warning" alert>
    <b>{theirs.updated_by} saved another version while you were editing</b> (<Time at={theirs.updated_at} />). Your
    edits are still here, but are not saved. These are their changes:
  </Callout>
  <Diff before={draft.savedFiles} after={theirs.files} empty="Their files are the ones that you started from." />
  {#if merged.overlapping.length}
    <p>
      You both changed the same lines of {merged.overlapping.join(", ")}. Merging keeps your text there. Theirs stays in
      the history.
    </p>
  {/if}
  <div class="row">
    <Button variant="primary" onclick={() => draft.resolveConflict(theirs, merged.files)}>Merge with my edits</Button>
    <Button variant="danger" onclick={() => draft.resolveConflict(theirs, theirs.files)}>Discard my edits</Button>
  </div>
</section>
