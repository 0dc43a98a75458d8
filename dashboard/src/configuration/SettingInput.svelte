<!-- The control for one key of a settings form. -->
<script lang="ts">
  import type { FormField } from "../api/settings";
  import Checkbox from "../ui/Checkbox.svelte";
  import Field from "../ui/Field.svelte";
  import { capitalize } from "../ui/format";
  import { valueAt } from "./body";
  import type { Draft } from "./draft.svelte";
  import { hintOf, isSecret, labelOf, toText } from "./fields";

  let { draft, field }: { draft: Draft; field: FormField } = $props();

  const FORMAT_HINTS: Partial<Record<FormField["type"], string>> = { list: "Separate with commas.", json: "As JSON." };

  const { key, type } = $derived(field);
  const label = $derived(field.label ?? labelOf(key));
  const origin = $derived(draft.originOf(key));
  const effective = $derived(toText(field, valueAt(draft.entry.values, key)));
  const hasSecret = $derived(isSecret(field) && draft.entry.secrets.includes(key));
  const isRemoved = $derived(draft.edits[key] === null);
  const hint = $derived(
    origin ? `Set by ${origin}.` : `${hintOf(field, draft.fields)} ${FORMAT_HINTS[type] ?? ""}`.trim(),
  );
  const detail = $derived(draft.errorOf(key)?.detail);
  const error = $derived(detail && `${capitalize(detail)}.`);

  const placeholder = $derived.by(() => {
    if (hasSecret) return isRemoved ? "" : "Saved. Leave empty to keep it.";
    // A stored value that was erased gives way to the default, which is not known here.
    if (effective && (origin || valueAt(draft.entry.stored, key) === undefined)) return effective;
    const example = toText(field, field.example);
    return example && `e.g. ${example}`;
  });
  const attributes = $derived({
    placeholder,
    spellcheck: false,
    disabled: !!origin || isRemoved,
    "aria-required": draft.isRequired(field),
  });
  const text = () => (origin ? effective : draft.textOf(field));
  const setText = (value: string | null) => (draft.edits[key] = value);
</script>

{#if type === "boolean"}
  <fieldset class="stack bare" disabled={!!origin}>
    <Checkbox {label} bind:checked={() => (text() || effective) === "true", (isOn) => setText(String(isOn))} />
    {#if error || hint}<small class={{ error }}>{error || hint}</small>{/if}
  </fieldset>
{:else}
  <div class="stack">
    <Field {label} {hint} {error}>
      {#snippet children(control)}
        {#if type === "json" || type.startsWith("multiline")}
          <textarea {...control} {...attributes} class="mono" rows="3" bind:value={text, setText}></textarea>
        {:else}
          <input
            {...control}
            {...attributes}
            type={type === "secret" ? "password" : "text"}
            autocomplete={type === "secret" ? "new-password" : "off"}
            bind:value={text, setText}
          />
        {/if}
      {/snippet}
    </Field>
    {#if hasSecret && !origin}
      <Checkbox label="Remove the saved secret" bind:checked={() => isRemoved, (isOn) => setText(isOn ? null : "")} />
    {/if}
  </div>
{/if}

<style>
  .stack {
    --gap: 6px;
  }
</style>
