<!-- One template: its wording or source beside a preview, its changes, its history, its engagement and its API call. -->
<script lang="ts">
  import { onMount, untrack } from "svelte";
  import { listBrands, type Brand } from "../../api/brands";
  import { toApiError } from "../../api/client";
  import type { Place, Template } from "../../api/templates";
  import TemplateCall from "../../calls/TemplateCall.svelte";
  import Engagement from "../../engagement/Engagement.svelte";
  import { formatHash } from "../../shell/location";
  import { link, router } from "../../shell/router.svelte";
  import { can } from "../../shell/session.svelte";
  import { canSendTest } from "../../shell/test-address";
  import Badge from "../../ui/Badge.svelte";
  import Button from "../../ui/Button.svelte";
  import Callout from "../../ui/Callout.svelte";
  import { confirmAction } from "../../ui/confirm.svelte";
  import ErrorState from "../../ui/ErrorState.svelte";
  import PageHeader from "../../ui/PageHeader.svelte";
  import Segmented from "../../ui/Segmented.svelte";
  import Select from "../../ui/Select.svelte";
  import { dismissToast } from "../../ui/toast.svelte";
  import Diff from "../code/Diff.svelte";
  import { tabForFile } from "../preview/messages";
  import { parsePeople, samplePeople } from "../preview/people.svelte";
  import { Previewer } from "../preview/previewer.svelte";
  import PreviewPane from "../preview/PreviewPane.svelte";
  import { channelsOf } from "../wording/channels";
  import { withClass } from "../wording/meta";
  import WordingPane from "../wording/WordingPane.svelte";
  import { confirmPublish, confirmTest } from "./actions";
  import Conflict from "./Conflict.svelte";
  import type { TemplateDraft } from "./draft.svelte";
  import { localesOf } from "./files";
  import { findingsOf } from "./findings";
  import History from "./History.svelte";
  import { describeOrigin, localeLabel, shortVersion } from "./labels";
  import SourcePane from "./SourcePane.svelte";

  let { draft }: { draft: TemplateDraft } = $props();

  const VIEWS = ["Wording", "Source", "Changes", "History", "Engagement", "API call"] as const;
  const NOT_COMPILED = "The template was not saved, because it does not compile.";
  const MAX_LISTED_BRANDS = 500;
  const previewer = new Previewer(router.owner);
  const { workflow, step, broadcast, class: sendingClass } = router.query;
  const back = workflow
    ? { label: `Back to ${workflow}`, href: formatHash(router.owner, ["edit-workflow", workflow], { step }) }
    : broadcast
      ? { label: "Back to the broadcast", href: link("new-broadcast", ...(broadcast === "new" ? [] : [broadcast])) }
      : { label: "All templates", href: link("editor") };
  const lastEditingView = () => (localStorage.getItem("template-view") === "Source" ? "Source" : "Wording");
  let view = $state<(typeof VIEWS)[number]>(lastEditingView());
  let sourcePane = $state<SourcePane>();
  let previewTab = $state("Email");
  let locale = $state(untrack(() => draft.locales[0] ?? "en"));
  let brand = $state("");
  let brands = $state.raw<Brand[]>([]);
  let isBusy = $state(false);
  let problem = $state("");

  const isEditing = $derived(view === "Wording" || view === "Source");
  const locales = $derived(localesOf(draft.files, previewer.preview?.locales ?? draft.locales));
  const sample = $derived(parsePeople(samplePeople.text));
  const findings = $derived([...findingsOf(previewer.preview, previewer.error), ...sample.findings]);
  const previewRequest = $derived({ ...sample.people, files: draft.files, locale, brand: brand || undefined });
  const hasEmail = $derived(previewer.preview?.messages.some(({ channel }) => channel === "email"));
  const canSave = $derived(can("edit") && !isBusy && !draft.conflict);
  const isUnsaved = $derived(draft.isDirty || (!draft.live && !draft.history.data.length));

  $effect(() => {
    // The class of the step or broadcast decides whether the email has an unsubscribe link.
    const meta = sendingClass && { "meta.toml": withClass(draft.files["meta.toml"] ?? "", sendingClass) };
    if (can("edit")) return previewer.schedule(draft.name, { ...previewRequest, files: { ...draft.files, ...meta } });
  });
  $effect(() => {
    if (!locales.includes(locale)) locale = locales[0] ?? locale;
  });
  $effect(() => {
    void draft.files;
    if (untrack(() => problem) === NOT_COMPILED) problem = "";
  });
  onMount(() => {
    listBrands(MAX_LISTED_BRANDS).then(
      (all) => (brands = all.filter(({ id }) => id !== "default").sort((a, b) => a.name.localeCompare(b.name))),
      (error) => (problem = `The brands could not be listed: ${toApiError(error).message}`),
    );
  });

  function selectView(next: typeof view) {
    view = next;
    if (isEditing) localStorage.setItem("template-view", next);
  }

  function showSource(place: Place) {
    view = "Source";
    sourcePane?.reveal(place);
  }

  async function attempt(action: () => Promise<void>) {
    [isBusy, problem] = [true, ""];
    dismissToast();
    try {
      await action();
    } catch (thrown) {
      const error = toApiError(thrown);
      const isCompileError = error.errors?.some(({ file }) => file);
      problem = isCompileError ? NOT_COMPILED : error.message;
      if (isCompileError && !isEditing) view = lastEditingView();
    }
    isBusy = false;
  }

  async function save() {
    await draft.save();
  }

  async function publish() {
    const version = await draft.save();
    if (version) await confirmPublish(draft, version, "Publish");
  }

  function startFrom(version: Template) {
    const run = () => {
      draft.reset(version);
      view = lastEditingView();
      return "";
    };
    if (!draft.isDirty) return void run();
    confirmAction({ label: "Discard my edits", description: "Unsaved edits will be lost.", isLocal: true, run });
  }

  function onkeydown(event: KeyboardEvent) {
    if (event.key !== "s" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    if (canSave && isUnsaved) attempt(save);
  }
</script>

<svelte:window {onkeydown} />

<PageHeader title={draft.name} {back}>
  {#snippet badges()}
    {#if isUnsaved}<Badge tone="warning">Unsaved changes</Badge>
    {:else if draft.differsFromLive}<Badge tone="info">Saved, not published</Badge>
    {:else}<Badge tone="success">{draft.live?.live ? `Live: ${shortVersion(draft.live.live)}` : "Live"}</Badge>{/if}
  {/snippet}
  {#snippet actions()}
    {#if can("edit")}
      {#if canSendTest()}
        <Button disabled={!hasEmail} onclick={() => confirmTest(draft, previewRequest)}>Send me a test</Button>
      {:else}<small>To send yourself tests, sign in with an email address.</small>{/if}
      <Button disabled={!canSave || !isUnsaved} onclick={() => attempt(save)}>Save draft</Button>
      <Button variant="primary" disabled={!canSave || !draft.differsFromLive} onclick={() => attempt(publish)}>
        Publish
      </Button>
    {:else}<Button permission="edit">Publish</Button>
    {/if}
  {/snippet}
</PageHeader>

{#if draft.predatesLive && draft.differsFromLive}
  <Callout tone="warning">
    This draft is older than the live version. Review its changes, because publishing it may undo newer ones.
  </Callout>
{/if}

{#if draft.live?.base_origin}
  {const base = $derived(describeOrigin(draft.live.base_origin))}
  <Callout tone="neutral">
    {#if draft.live.live}
      This stored template overrides the {base} template in {draft.owner}, until you unpublish it under History.
    {:else}
      This is a {base} template. Editing it starts a stored override for {draft.owner}, which is sent once you publish
      it.
    {/if}
  </Callout>
{/if}
{#if problem}<ErrorState message={problem} />{/if}
{#if draft.conflict}<Conflict {draft} theirs={draft.conflict} />{/if}

<div class="row spread">
  <Segmented label="View" look="tabs" options={VIEWS} bind:value={() => view, selectView} />
  {#if isEditing}
    <div class="row pickers">
      <label>
        Locale
        <Select options={locales.map((value) => ({ value, label: localeLabel(value) }))} bind:value={locale} />
      </label>
      <label>
        Brand
        <Select
          options={[
            { value: "", label: "Default" },
            ...brands.map(({ id, name }) => ({ value: id, label: `${name} (${id})` })),
          ]}
          bind:value={brand}
        />
      </label>
    </div>
  {:else if view === "Changes" && draft.live && draft.differsFromLive && can("edit")}
    {const live = $derived(draft.live)}
    <Button onclick={() => startFrom(live)}>Start again from the live version</Button>
  {/if}
</div>

<!-- Hidden rather than removed, which would lose the undo history. -->
<div class="workspace" hidden={!isEditing}>
  <WordingPane
    {draft}
    {findings}
    {locales}
    bind:locale
    bind:tab={previewTab}
    hidden={view !== "Wording"}
    onsource={showSource}
  />
  <SourcePane
    bind:this={sourcePane}
    hidden={view !== "Source"}
    {draft}
    {findings}
    {locales}
    bind:locale
    onselect={(path) => (previewTab = tabForFile(path, channelsOf(draft.files)) ?? previewTab)}
  />
  <PreviewPane {previewer} bind:tab={previewTab} />
</div>
{#if view === "Changes"}
  <Diff before={draft.live?.files ?? {}} after={draft.files} empty="These files are the same as the live version." />
{:else if view === "History"}
  <History {draft} {attempt} onopen={startFrom} />
{:else if view === "Engagement"}<Engagement template={draft.name} />
{:else if view === "API call"}<TemplateCall live={draft.live} hasChanges={draft.differsFromLive} />
{/if}
