<!-- Triggers a published workflow for real recipients. -->
<script lang="ts">
  import Zap from "@lucide/svelte/icons/zap";
  import { triggerWorkflow, type Workflow } from "../api/workflows";
  import { link, navigate, router } from "../shell/router.svelte";
  import Button from "../ui/Button.svelte";
  import Checkbox from "../ui/Checkbox.svelte";
  import { confirmAction, type Confirmation } from "../ui/confirm.svelte";
  import Disclosure from "../ui/Disclosure.svelte";
  import Field from "../ui/Field.svelte";
  import BrandField from "./data/BrandField.svelte";
  import DataFields from "./data/DataFields.svelte";
  import { summarizeMissing } from "./data/missing";
  import { toData, type Row } from "./data/rows";
  import { readTemplates, sampleRows, templateNames } from "./data/samples";
  import UnknownRecipients from "./UnknownRecipients.svelte";

  let { workflow }: { workflow: Workflow } = $props();
  let rows = $state<Row[]>([]);
  let required = $state.raw<string[]>([]);
  let recipients = $state("");
  let optional = $state({ actor: "", cancelKey: "", replace: false });
  let brand = $state("");

  const splitList = (text?: string) => text?.split(/[\s,]+/).filter(Boolean);
  const ids = $derived(splitList(recipients) ?? []);

  async function run(confirmation: Confirmation, { email, topics, start }: Record<string, string>) {
    if (!ids.length && !topics) throw new Error("Enter a recipient or a topic.");
    const people = ids.map((id) => (email ? { id, email } : id));
    const to = { recipients: people.length ? people : undefined, topics: splitList(topics) };
    const body = {
      to,
      start_at: start && new Date(start).toISOString(),
      actor: optional.actor || undefined,
      cancel_key: optional.cancelKey || undefined,
      replace: (!!optional.cancelKey && optional.replace) || undefined,
      brand: brand || undefined,
      data: toData(rows),
      partial: true,
    };
    const { id } = await triggerWorkflow(workflow.name, body, confirmation).catch((error) => {
      throw summarizeMissing(error, (fields) => (required = fields));
    });
    navigate(link("trigger", id));
    return "";
  }

  async function open() {
    const templates = await readTemplates(templateNames(workflow.definition), "live");
    // Samples are only shown as examples, so that none reaches a real person by accident.
    rows = sampleRows(workflow.definition, templates).map(({ name, value }) => ({ name, value: "", example: value }));
    required = [];
    recipients = "";
    optional = { actor: "", cancelKey: "", replace: false };
    confirmAction({
      label: "Trigger",
      title: `Trigger ${workflow.name}`,
      description: `Runs the published version in ${router.owner}.`,
      content,
      run,
    });
  }
</script>

{#snippet content()}
  <div class="halves">
    <Field label="Recipients" hint="Ids, separated by commas." bind:value={recipients} />
    <Field label="Topics" name="topics" hint="Reaches all their subscribers." />
  </div>
  <UnknownRecipients {ids} />
  <Field label="Start later" name="start" type="datetime-local" hint="In your time zone. Topics are read then." />
  <BrandField bind:value={brand} />
  <DataFields legend="Data" hint="Empty fields are left out." {required} bind:rows />
  <Disclosure label="Actor and cancel key">
    <div class="halves">
      <Field label="Actor" bind:value={optional.actor} placeholder="Optional" />
      <Field label="Cancel key" bind:value={optional.cancelKey} placeholder="Optional" />
    </div>
    {#if optional.cancelKey}
      <Checkbox label="Replace the earlier triggers with this key" bind:checked={optional.replace} />
    {/if}
  </Disclosure>
{/snippet}

<Button icon={Zap} onclick={open}>Trigger</Button>
