<!-- The button and the dialog that start a workflow as a draft. -->
<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import { readCategory, saveCategory } from "../api/categories";
  import { publishTemplate, readTemplate, saveTemplate } from "../api/templates";
  import { readDraft, readWorkflow, saveDraft } from "../api/workflows";
  import { link, navigate } from "../shell/router.svelte";
  import ActionButton from "../ui/ActionButton.svelte";
  import type { Confirmation } from "../ui/confirm.svelte";
  import Fieldset from "../ui/Fieldset.svelte";
  import { capitalize } from "../ui/format";
  import RadioCards from "../ui/RadioCards.svelte";
  import { browserTimeZone } from "../ui/time-zones";
  import { templateNames } from "./data/samples";
  import { EMPTY_WORKFLOW, STARTER_TEMPLATES, STARTERS } from "./definition/starters";
  import { allSteps } from "./definition/tree";

  const options = Object.entries({ ...STARTERS, Empty: EMPTY_WORKFLOW }).map(([label, { description }]) => ({
    value: label,
    label,
    description: description ?? "Add the steps yourself.",
  }));
  let starter = $state("Onboarding");
  const definition = $derived(STARTERS[starter] ?? EMPTY_WORKFLOW);
  const templates = $derived(
    Object.entries(STARTER_TEMPLATES).filter(([name]) => templateNames(definition).includes(name)),
  );
  const categories = $derived(
    [definition, ...allSteps(definition).map(({ send }) => send)].flatMap((part) => part?.category ?? []),
  );

  async function addMissingCategories(confirmation: Confirmation) {
    for (const name of categories) {
      const options = { ...confirmation, key: `${confirmation.key}/${name}`, revision: {} };
      if (await readCategory(name, options)) continue;
      const titles = { en: capitalize(name) };
      await saveCategory(name, { class: definition.class ?? "", titles, defaults: {}, frequencies: [] }, options);
    }
  }

  async function addMissingTemplates(confirmation: Confirmation) {
    for (const [name, files] of templates) {
      if (await readTemplate(name, "latest", confirmation)) continue;
      const { version } = await saveTemplate(name, { files, expected: null }, confirmation);
      await publishTemplate(name, { version, expected: null }, confirmation);
    }
  }

  async function create(confirmation: Confirmation, { name = "" }: Record<string, string>) {
    const existing = await Promise.all([readWorkflow(name), readDraft(name, confirmation)]);
    if (existing.some(Boolean)) throw new Error(`A workflow named ${name} already exists.`);
    const withReason = { ...confirmation, why: `for the new workflow ${name}` };
    await addMissingCategories(withReason);
    await addMissingTemplates(withReason);
    const zone = definition.zone && (browserTimeZone() ?? "UTC");
    await saveDraft(name, { definition: { ...definition, zone }, expected: null }, confirmation);
    navigate(link("edit-workflow", name));
    return "";
  }
</script>

<ActionButton
  label="New workflow"
  permission="edit"
  variant="primary"
  icon={Plus}
  description="It starts as a draft. Once you publish it, your application triggers it by this name."
  isLocal
  fields={[
    {
      name: "name",
      label: "Name",
      hint: "Lower-case letters, digits, _, - and dots.",
      pattern: "[a-z0-9][a-z0-9_.\\-]{0,63}",
    },
  ]}
  run={create}
>
  {#snippet content()}
    <Fieldset legend="Start from">
      <div class="starters"><RadioCards label="Start from" {options} bind:value={starter} /></div>
    </Fieldset>
    {#if templates.length}
      <small>Also publishes the templates {templates.map(([name]) => name).join(", ")}, unless they exist.</small>
    {/if}
    {#if categories.length}
      <small>Adds {categories.join(" and ")} to the categories that people see in their preferences.</small>
    {/if}
  {/snippet}
</ActionButton>

<style>
  /* The list scrolls, so that the dialog's buttons stay in view. */
  .starters {
    max-height: 48vh;
    overflow-y: auto;
  }
</style>
