<!-- What a new broadcast says: a template with its data, or text that is the same for everyone. -->
<script lang="ts">
  import type { TemplateSummary } from "../api/templates";
  import Field from "../ui/Field.svelte";
  import RadioCards from "../ui/RadioCards.svelte";
  import Select from "../ui/Select.svelte";
  import { channelFacts, isEmail, parseData, type BroadcastForm } from "./form";

  let { form = $bindable(), templates }: { form: BroadcastForm; templates: TemplateSummary[] } = $props();

  const SOURCES = [
    { value: "template", label: "Use a template", description: "Personalised with each row's columns." },
    { value: "inline", label: "Write it here", description: "The same text for everyone." },
  ] as const;

  const { subjectLabel, hint } = $derived(channelFacts(form));
  const options = $derived([
    { value: "", label: "Choose a template" },
    ...templates.filter(({ name, origin }) => origin && name !== "login_code").map(({ name }) => name),
  ]);
</script>

<RadioCards label="Content" options={SOURCES} bind:value={form.source} />
{#if form.source === "template"}
  <Field label="Template" hint={templates.find(({ name }) => name === form.template)?.description}>
    {#snippet children(control)}<Select {...control} required {options} bind:value={form.template} />{/snippet}
  </Field>
  <Field
    label="Data for all rows (optional)"
    hint="A JSON object. A row's own columns take precedence."
    error={parseData(form.data) === null ? "This is not a valid JSON object." : undefined}
  >
    {#snippet children(control)}
      <textarea
        {...control}
        class="mono"
        rows="3"
        spellcheck="false"
        placeholder={'{ "ends": "30 April" }'}
        bind:value={form.data}></textarea>
    {/snippet}
  </Field>
{:else}
  {#if subjectLabel}<Field label={subjectLabel} required bind:value={form.subject} />{/if}
  <Field label="Text" {hint}>
    {#snippet children(control)}<textarea {...control} rows="6" required bind:value={form.text}></textarea>{/snippet}
  </Field>
  {#if isEmail(form)}
    <Field label="HTML (optional)">
      {#snippet children(control)}
        <textarea {...control} class="mono" rows="3" spellcheck="false" bind:value={form.html}></textarea>
      {/snippet}
    </Field>
    <small>If people can unsubscribe from this class, the link is added at the end of the email.</small>
  {/if}
{/if}
