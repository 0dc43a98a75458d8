<!-- The changes from one set of files to another. -->
<script lang="ts">
  import { unifiedMergeView } from "@codemirror/merge";
  import { EditorView } from "@codemirror/view";
  import type { Files } from "../../api/templates";
  import EmptyState from "../../ui/EmptyState.svelte";
  import { changedPaths, isAttachment } from "../templates/files";
  import { viewing } from "./setup";

  let { before, after, empty }: { before: Files; after: Files; empty: string } = $props();

  function showDiff(parent: HTMLElement, path: string) {
    const diff = unifiedMergeView({
      original: before[path] ?? "",
      mergeControls: false,
      collapseUnchanged: { margin: 2 },
    });
    const view = new EditorView({
      parent,
      doc: after[path] ?? "",
      extensions: [viewing(`Changes to ${path}`, true), diff],
    });
    return () => view.destroy();
  }
</script>

{#each changedPaths(before, after) as path (path)}
  <div class="pane diff">
    <div class="bar">
      <code>{path}</code>
      <span class="muted">{!(path in before) ? "added" : !(path in after) ? "removed" : "changed"}</span>
    </div>
    {#if !isAttachment(path)}<div {@attach (element) => showDiff(element, path)}></div>{/if}
  </div>
{:else}<EmptyState title={empty} compact />{/each}
