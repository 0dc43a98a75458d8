<!-- The button and the dialog that start a workflow as a draft. -->
<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import { publishTemplate, readTemplate, saveTemplate } from "../api/templates";
  import { readDraft, readWorkflow, saveDraft } from "../api/workflows";
  import { link, navigate } from "../shell/router.svelte";
  import ActionButton from "../ui/ActionButton.svelte";
  import type { Confirmation } from "../ui/confirm.svelte";
  import Fieldset from "../ui/Fieldset.svelte";
  import RadioCards from "../ui/RadioCards.svelte";
  import { templateNames } from "./data/samples";
  import { EMPTY_WORKFLOW, STARTER_TEMPLATES, STARTERS } from "./definition/starters";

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
    await addMissingTemplates({ ...confirmation, why: `for the new workflow ${name}` });
    await saveDraft(name, { definition, expected: null }, confirmation);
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
  {/snippet}
</ActionButton>

<style>
  /* The list scrolls, so that the dialog's buttons stay in view. */
  .starters {
    max-height: 48vh;
    overflow-y: auto;
  }
</style>
