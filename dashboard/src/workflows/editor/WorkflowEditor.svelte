<!-- One workflow's draft: its diagram and forms, a simulation, its changes, its history, its JSON and its API call. -->
<script lang="ts">
  import Redo from "@lucide/svelte/icons/redo-2";
  import Undo from "@lucide/svelte/icons/undo-2";
  import { onDestroy, untrack } from "svelte";
  import WorkflowCall from "../../calls/WorkflowCall.svelte";
  import { link, navigate, router, withQuery } from "../../shell/router.svelte";
  import Badge from "../../ui/Badge.svelte";
  import Button from "../../ui/Button.svelte";
  import Callout from "../../ui/Callout.svelte";
  import ErrorState from "../../ui/ErrorState.svelte";
  import { plural } from "../../ui/format";
  import PageHeader from "../../ui/PageHeader.svelte";
  import Segmented from "../../ui/Segmented.svelte";
  import Skeleton from "../../ui/Skeleton.svelte";
  import { EMPTY_WORKFLOW } from "../definition/starters";
  import Play from "../play/Play.svelte";
  import Canvas from "./Canvas.svelte";
  import { loadCatalog } from "./catalog.svelte";
  import Changes from "./Changes.svelte";
  import Conflict from "./Conflict.svelte";
  import type { WorkflowDraft } from "./draft.svelte";
  import DraftActions from "./DraftActions.svelte";
  import History from "./History.svelte";
  import Inspector from "./Inspector.svelte";
  import JsonView from "./JsonView.svelte";

  let { draft }: { draft: WorkflowDraft } = $props();

  const AUTOSAVE_MS = 500;
  const VIEWS = ["Edit", "Play", "Changes", "History", "JSON", "API call"] as const;

  const { copy, save } = untrack(() => draft);
  const catalog = loadCatalog(() => (copy.isDrawable ? copy.definition : EMPTY_WORKFLOW));
  let view = $state<(typeof VIEWS)[number]>(copy.isDrawable && !copy.invalidJson ? "Edit" : "JSON");

  // The selection is in the link, so that it survives a reload and a visit to a template.
  copy.selectedName = router.query.step ?? copy.selectedName;
  const linkedStep = $derived(router.query.step);
  $effect(() => {
    if (!linkedStep || linkedStep === untrack(() => copy.selectedName)) return;
    copy.selectedName = linkedStep;
    view = "Edit";
  });
  $effect(() => {
    const step = copy.selected?.step.name;
    untrack(() => navigate(withQuery({ step }), { replace: true }));
  });

  $effect(() => {
    void [copy.definition, draft.stored];
    if (!draft.isUnsaved || draft.conflict) return;
    const timer = setTimeout(save, AUTOSAVE_MS);
    return () => clearTimeout(timer);
  });
  onDestroy(save);

  function showProblem() {
    const steps = [...new Set(copy.problems.map(({ step }) => step))];
    copy.selectedName = steps[(steps.indexOf(copy.selectedName) + 1) % steps.length];
    view = copy.isDrawable && !copy.invalidJson ? "Edit" : "JSON";
  }

  function onkeydown(event: KeyboardEvent) {
    if (!(event.ctrlKey || event.metaKey)) return;
    const canUndo = view === "Edit" && !(event.target as Element).closest("input, textarea, dialog");
    const key = event.key.toLowerCase();
    if (key === "s") save();
    else if (canUndo && (key === "y" || (key === "z" && event.shiftKey))) copy.redo();
    else if (canUndo && key === "z") copy.undo();
    else return;
    event.preventDefault();
  }
</script>

<svelte:window {onkeydown} ononline={save} />

<PageHeader
  title={draft.name}
  back={draft.live
    ? { label: "Back to the workflow", href: link("workflows", draft.name) }
    : { label: "All workflows", href: link("workflows") }}
>
  {#snippet badges()}
    {#if draft.conflict || copy.invalidJson || (draft.isUnsaved && draft.failure)}<Badge tone="warning">
        Not saved
      </Badge>
    {:else if draft.isUnsaved}<span aria-busy="true"><Badge>Saving…</Badge></span>
    {:else if !draft.differsFromLive}<Badge tone="success">Published</Badge>
    {:else if draft.stored}<Badge tone="info">Draft saved</Badge>{/if}
  {/snippet}
  {#snippet actions()}<DraftActions {draft} {catalog} onproblem={showProblem} />{/snippet}
</PageHeader>

{#if draft.live && !draft.live.updated_at}
  <Callout tone="neutral">This workflow is from the server’s folder. Publishing overrides it in {draft.owner}.</Callout>
{/if}
{#if draft.failure}<ErrorState message={draft.failure} onretry={draft.refresh} />{/if}
{#if catalog.lists.error}<ErrorState message={catalog.lists.error.message} onretry={catalog.lists.reload} />{/if}
{#if draft.conflict}<Conflict {draft} conflict={draft.conflict} />{/if}

<div class="row spread">
  <Segmented label="View" look="tabs" options={VIEWS} bind:value={view} />
  <div class="row">
    {#if copy.problems.length}<Button size="sm" variant="danger" onclick={showProblem}>
        {plural(copy.problems.length, "problem")}
      </Button>{/if}
    <Button variant="ghost" icon={Undo} aria-label="Undo" title="Undo" disabled={!copy.canUndo} onclick={copy.undo} />
    <Button variant="ghost" icon={Redo} aria-label="Redo" title="Redo" disabled={!copy.canRedo} onclick={copy.redo} />
  </div>
</div>

<div class="workspace" data-view={view}>
  {#if view === "JSON"}<JsonView {copy} />
  {:else if view === "Changes"}<Changes before={draft.live?.definition} after={copy.definition} />
  {:else if view === "History"}<History {draft} onopen={() => (view = "Edit")} />
  {:else if view === "API call"}<WorkflowCall name={draft.name} hasChanges={draft.differsFromLive} />
  {:else if !copy.isDrawable}
    <Callout tone="warning">This draft cannot be drawn. Correct it in the JSON view, or undo the last change.</Callout>
  {:else if view === "Edit"}
    <Canvas {copy} warnings={catalog.warnings(draft.warnings)} />
    {#key copy.selected?.path.join()}<Inspector {draft} {catalog} />{/key}
  {:else if catalog.used.hasLoaded}<Play {draft} sampleData={catalog.sampleData()} />
  {:else}<Skeleton />{/if}
</div>
