<!-- A brand's values beside a preview of any template with them. -->
<script lang="ts">
  import { onMount } from "svelte";
  import { DEFAULT_BRAND, deleteBrand } from "../../api/brands";
  import { errorAt, toApiError, type FieldError } from "../../api/errors";
  import { listTemplates } from "../../api/templates";
  import { link, navigate, router } from "../../shell/router.svelte";
  import { can } from "../../shell/session.svelte";
  import Badge from "../../ui/Badge.svelte";
  import Button from "../../ui/Button.svelte";
  import { confirmAction } from "../../ui/confirm.svelte";
  import ErrorState from "../../ui/ErrorState.svelte";
  import PageHeader from "../../ui/PageHeader.svelte";
  import Select from "../../ui/Select.svelte";
  import { Previewer } from "../preview/previewer.svelte";
  import PreviewPane from "../preview/PreviewPane.svelte";
  import DefaultBrandNotice from "./DefaultBrandNotice.svelte";
  import { FIELD_LABELS, type BrandDraft, type Field } from "./draft.svelte";
  import SlackConnection from "./SlackConnection.svelte";
  import WorkspaceFields from "./WorkspaceFields.svelte";

  let { draft }: { draft: BrandDraft } = $props();

  const MAX_LISTED_TEMPLATES = 500;
  /** The colour of the built-in layout without a brand. */
  const DEFAULT_COLOR = "#1f4fd8";
  const HINTS: Partial<Record<Field, string>> = {
    name: "Shown in messages and on the unsubscribe and preferences pages.",
    logo_url: "An https URL. Emails show the image 36 pixels high.",
    color: "For buttons and links, such as #0f766e.",
    footer: "Plain text below every email, such as a postal address.",
    from: "Leave it empty to follow your provider’s sender. Otherwise use its current address, or an allowed domain.",
    reply_to: "Where replies to emails go.",
    sms_from: "An allowed number or name.",
    data: "A JSON object, which templates read as belfry.brand.data.",
  };

  const previewer = new Previewer(router.owner);
  let template = $state("welcome");
  let templates = $state.raw(["welcome"]);
  let locale = $state("");
  /** The errors of the last save, with the text that each field had then. */
  let rejected = $state.raw<{ errors: FieldError[]; form: Record<Field, string> }>();
  let problem = $state("");

  const pickerColor = $derived.by(() => {
    const color = draft.form.color.replace(/^#(\w)(\w)(\w)$/, "#$1$1$2$2$3$3");
    return /^#[\da-f]{6}$/i.test(color) ? color : DEFAULT_COLOR;
  });

  $effect(() => {
    const brand = { ...draft.values, name: draft.values.name.trim() || "Your brand" };
    return can("edit") ? previewer.schedule(template, { brand, locale: locale || undefined }) : undefined;
  });
  onMount(() => {
    listTemplates(MAX_LISTED_TEMPLATES).then(
      (all) => (templates = all.map(({ name }) => name)),
      (error) => (problem = `The templates could not be listed: ${toApiError(error).message}`),
    );
  });

  const saveErrorsOf = (field: Field) => (rejected?.form[field] === draft.form[field] ? rejected.errors : []);

  function errorOf(field: Field): string | undefined {
    if (field === "data" && draft.dataError) return draft.dataError;
    return (errorAt(saveErrorsOf(field), `/${field}`) ?? errorAt(previewer.error?.errors ?? [], `/brand/${field}`))
      ?.detail;
  }

  function save(event: SubmitEvent) {
    event.preventDefault();
    confirmAction({
      label: "Save brand",
      description: "New notifications will use these values. Those that were already accepted keep the earlier ones.",
      isReasonOptional: true,
      async run(options) {
        [problem, rejected] = ["", undefined];
        try {
          const changed = await draft.save(options);
          if (!changed.length) return `${draft.id} is saved.`;
          problem = `Not saved: someone else changed ${changed.join(", ")} while you were editing. The form now has their values in the fields that you did not edit. Check it and save again.`;
        } catch (thrown) {
          const { errors } = toApiError(thrown);
          if (!errors || !Object.keys(FIELD_LABELS).some((field) => errorAt(errors, `/${field}`))) throw thrown;
          [problem, rejected] = ["Not saved: correct the marked fields.", { errors, form: { ...draft.form } }];
        }
        return "";
      },
    });
  }

  function remove() {
    const effect =
      draft.id === DEFAULT_BRAND
        ? "Requests that name no brand will be sent without one."
        : "New requests that name it will be rejected, including those of schedules and running broadcasts.";
    confirmAction({
      label: "Delete brand",
      danger: true,
      description: `${effect} Notifications that were already accepted are still sent with it.`,
      async run(options) {
        await deleteBrand(draft.id, options);
        draft.reset();
        navigate(link("brands"));
        return "";
      },
    });
  }
</script>

{#snippet input(field: Field)}
  {const error = $derived(errorOf(field))}
  {const attributes = $derived({
    id: `brand-${field}`,
    readonly: !can("edit"),
    "aria-invalid": !!error,
    "aria-describedby": `brand-${field}-hint`,
  })}
  <label for={attributes.id}>{FIELD_LABELS[field]}</label>
  <div class="control">
    {#if field === "footer" || field === "data"}
      <textarea
        {...attributes}
        rows={field === "data" ? 6 : 3}
        spellcheck={field === "footer"}
        bind:value={draft.form[field]}></textarea>
    {:else}
      <input {...attributes} required={field === "name"} autocomplete="off" bind:value={draft.form[field]} />
    {/if}
    {#if field === "color"}
      <input
        type="color"
        aria-label="Colour picker"
        disabled={attributes.readonly}
        value={pickerColor}
        oninput={(event) => (draft.form.color = event.currentTarget.value)}
      />
    {/if}
  </div>
  <small id="brand-{field}-hint" class={{ error }} aria-live="polite">
    {error ? `${FIELD_LABELS[field]} ${error}.` : HINTS[field]}
  </small>
{/snippet}

<PageHeader title={draft.id} back={{ label: "All brands", href: link("brands") }}>
  {#snippet badges()}
    {#if draft.isDirty || !draft.stored}<Badge tone="warning">Unsaved changes</Badge>{:else}<Badge tone="success">
        Live
      </Badge>{/if}
  {/snippet}
  {#snippet actions()}
    {#if can("edit")}
      {#if draft.stored}<Button variant="danger" onclick={remove}>Delete brand</Button>{/if}
      {#if draft.isDirty}<Button onclick={() => draft.reset(draft.stored)}>Discard my edits</Button>{/if}
      <Button variant="primary" type="submit" form="brand" disabled={!draft.isDirty || !!draft.dataError}>
        Save brand
      </Button>
    {/if}
  {/snippet}
</PageHeader>
{#if problem}<ErrorState message={problem} />{/if}
{#if draft.id === DEFAULT_BRAND}<small>This brand applies to every request that names no other.</small>
{:else if !draft.isWorkspace}<DefaultBrandNotice id={draft.id} saved={draft.isDirty ? undefined : draft.stored} />{/if}

<div class="workspace with-form">
  <form id="brand" class="pane" onsubmit={save}>
    <h2>Appearance</h2>
    {#each ["name", "logo_url", "color", "footer"] as const as field (field)}{@render input(field)}{/each}
    <h2>Senders</h2>
    <small>An admin allows domains and SMS senders under <a href={link("senders")}>Sender domains</a>.</small>
    {#each ["from", "reply_to", "sms_from"] as const as field (field)}{@render input(field)}{/each}
    {#if draft.stored}
      <h2>Slack</h2>
      <SlackConnection brand={draft.id} />
    {/if}
    {#if draft.id !== DEFAULT_BRAND}
      <h2>Workspace</h2>
      <WorkspaceFields {draft} errors={saveErrorsOf("defaults")} />
    {/if}
    <h2>For your own templates</h2>
    {@render input("data")}
  </form>
  <div class="column">
    <div class="row pickers">
      <label>
        Template
        <Select options={templates} bind:value={template} onchange={() => (locale = "")} />
      </label>
      <label>
        Locale
        <Select
          options={[{ value: "", label: "Default" }, ...(previewer.preview?.locales.slice(1) ?? [])]}
          bind:value={locale}
        />
      </label>
    </div>
    <PreviewPane {previewer} />
  </div>
</div>
