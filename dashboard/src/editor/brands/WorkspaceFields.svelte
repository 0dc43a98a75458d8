<!-- Whether a brand is a workspace, and its default preferences. -->
<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import { listCategories, listClasses } from "../../api/categories";
  import { messageAt, type FieldError } from "../../api/errors";
  import SwitchFields from "../../categories/SwitchFields.svelte";
  import { can } from "../../shell/session.svelte";
  import Button from "../../ui/Button.svelte";
  import Callout from "../../ui/Callout.svelte";
  import Checkbox from "../../ui/Checkbox.svelte";
  import ErrorState from "../../ui/ErrorState.svelte";
  import Fieldset from "../../ui/Fieldset.svelte";
  import Menu from "../../ui/Menu.svelte";
  import { Resource } from "../../ui/resource.svelte";
  import SelectField from "../../ui/SelectField.svelte";
  import { capitalized } from "../../ui/types";
  import type { BrandDraft } from "./draft.svelte";

  let { draft, errors }: { draft: BrandDraft; errors: FieldError[] } = $props();

  /** The categories and classes that can be turned off. */
  const optional = new Resource(async () => {
    const [categories, { classes, required_classes }] = await Promise.all([listCategories(), listClasses()]);
    const all = [...categories, ...classes.map((name) => ({ name, class: name, frequencies: [] }))];
    return all.filter((category) => !required_classes.includes(category.class));
  });
  const names = $derived(Object.keys({ ...draft.defaults.categories, ...draft.defaults.frequency }));
  const unlisted = $derived(optional.value?.filter(({ name }) => !names.includes(name)) ?? []);

  /** Without a value, the entry is removed. */
  function set(part: "categories" | "frequency", name: string, value?: object | string) {
    draft.defaults = { ...draft.defaults, [part]: { ...draft.defaults[part], [name]: value } };
  }

  function remove(name: string) {
    set("categories", name);
    set("frequency", name);
  }
</script>

<fieldset class="stack bare" disabled={!can("edit")}>
  <div>
    <Checkbox label="This brand is a workspace" bind:checked={draft.isWorkspace} />
    <small>Its messages have their own preferences and unsubscribes. Earlier opt-outs still apply.</small>
  </div>
  {#if draft.isWorkspace}
    <Fieldset
      legend="Defaults for all categories"
      hint="A person's own settings take precedence."
      error={messageAt(errors, "/defaults/every")}
    >
      <SwitchFields
        bind:switches={() => draft.defaults.every ?? {}, (every) => (draft.defaults = { ...draft.defaults, every })}
      />
    </Fieldset>
    {#each names as name (name)}
      {const frequency = $derived(draft.defaults.frequency?.[name] ?? "inherit")}
      {const offered = $derived(optional.value?.find((category) => category.name === name)?.frequencies ?? [])}
      {const frequencies = $derived([...new Set(["inherit", ...offered, frequency])])}
      <Fieldset
        legend="Defaults for {name}"
        error={messageAt(errors, `/defaults/categories/${name}`) ?? messageAt(errors, `/defaults/frequency/${name}`)}
      >
        <SwitchFields
          bind:switches={() => draft.defaults.categories?.[name] ?? {}, (switches) => set("categories", name, switches)}
        >
          {#if frequencies.length > 1}
            <SelectField
              label="Frequency"
              options={capitalized(frequencies)}
              bind:value={
                () => frequency, (chosen) => set("frequency", name, chosen === "inherit" ? undefined : chosen)
              }
            />
          {/if}
        </SwitchFields>
        <div><Button size="sm" onclick={() => remove(name)}>Remove</Button></div>
      </Fieldset>
    {/each}
    {#if optional.error}<ErrorState message={optional.error.message} onretry={optional.reload} />{/if}
    {#if unlisted.length}
      <div>
        <Menu
          label="Categories"
          align="start"
          items={unlisted.map(({ name }) => ({ label: name, onselect: () => set("categories", name, {}) }))}
        >
          {#snippet trigger(props)}<Button {...props} size="sm" icon={Plus}>
              Add defaults for a category
            </Button>{/snippet}
        </Menu>
      </div>
    {/if}
  {:else if draft.stored?.workspace}
    <Callout tone="warning">
      The defaults are kept, but no longer apply. People can no longer change their settings for this brand alone.
    </Callout>
  {/if}
</fieldset>

<style>
  fieldset {
    margin-top: 12px;
  }
</style>
