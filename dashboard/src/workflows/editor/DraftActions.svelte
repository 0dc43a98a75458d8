<!-- Tests, publishes, promotes, discards or deletes the workflow in the editor. -->
<script lang="ts">
  import { testWorkflow } from "../../api/workflows";
  import PromoteButton from "../../promote/PromoteButton.svelte";
  import { link, navigate } from "../../shell/router.svelte";
  import { can } from "../../shell/session.svelte";
  import { canSendTest, describeTestAddress, testAddressFields } from "../../shell/test-address";
  import Button from "../../ui/Button.svelte";
  import Callout from "../../ui/Callout.svelte";
  import { confirmAction } from "../../ui/confirm.svelte";
  import Menu from "../../ui/Menu.svelte";
  import { toast } from "../../ui/toast.svelte";
  import { cancelOpenRuns, describeOpenRuns } from "../cancel-runs";
  import BrandField from "../data/BrandField.svelte";
  import DataFields from "../data/DataFields.svelte";
  import { summarizeMissing } from "../data/missing";
  import { toData } from "../data/rows";
  import { playFormOf } from "../play/forms.svelte";
  import { suggestData } from "../play/scenario";
  import Sentence from "../../ui/Sentence.svelte";
  import type { Catalog } from "./catalog.svelte";
  import ChangeList from "./ChangeList.svelte";
  import type { WorkflowDraft } from "./draft.svelte";

  let { draft, catalog, onproblem }: { draft: WorkflowDraft; catalog: Catalog; onproblem: () => void } = $props();

  const { name, owner, copy } = $derived(draft);
  const form = $derived(playFormOf(owner, name));
  let required = $state.raw<string[]>([]);

  async function isReady(): Promise<boolean> {
    if (!(await draft.refresh())) return false;
    const hasProblems = copy.problems.length > 0 || copy.invalidJson;
    if (!hasProblems && copy.definition.steps.length) return true;
    onproblem();
    toast(hasProblems ? "Fix the problems first." : "Add a step first.", "danger");
    return false;
  }

  async function publish() {
    if (!(await isReady()) || !draft.stored) return;
    const publication = { revision: draft.stored.revision, expected: draft.live?.version ?? null };
    confirmAction({
      label: "Publish",
      title: `Publish ${name}`,
      description: `New triggers in ${owner} will use this draft. Runs that have started keep their version.`,
      isReasonOptional: true,
      content: changes,
      run: (options) => draft.publish(publication, options).then(() => `${name} is published.`),
    });
  }

  async function test() {
    if (!(await isReady())) return;
    required = [];
    suggestData(form, catalog.sampleData());
    confirmAction({
      label: "Send me a test",
      description: `Runs the draft for ${describeTestAddress()} alone. Its messages, waits and requests are real, but an environment that uses the outbox keeps the messages there.`,
      reason: "a test",
      fields: testAddressFields(),
      content: testFields,
      async run(options, { to }) {
        const body = { definition: copy.definition, data: toData(form.data), brand: form.brand || undefined, to };
        const { id } = await testWorkflow(name, body, options).catch((error) => {
          throw summarizeMissing(error, (fields) => (required = fields));
        });
        navigate(link("trigger", id));
        return "The test has started.";
      },
    });
  }

  const discard = () =>
    confirmAction({
      label: "Discard draft",
      danger: true,
      isLocal: true,
      description: draft.live
        ? "The editor returns to the published version."
        : "It was never published, so nothing of it remains.",
      async run() {
        await draft.discard();
        if (!draft.live) navigate(link("workflows"));
        return "The draft was discarded.";
      },
    });

  const remove = () =>
    confirmAction({
      label: "Delete workflow",
      danger: true,
      description: `New triggers of ${name} in ${owner} will be refused, unless the server’s folder has it. Runs that have started go on unless they are cancelled.${draft.stored ? " Its draft is deleted too." : ""}`,
      impact: () => describeOpenRuns(name),
      fields: can("operate")
        ? [{ name: "cancels", label: "Also cancel its runs, unsent messages and scheduled triggers", type: "checkbox" }]
        : [],
      async run(options, { cancels }, progress) {
        // Deleted first, so that no new trigger starts after the cancellation.
        await draft.deleteWorkflow(options);
        const report = cancels ? ` ${await cancelOpenRuns({ workflow: name }, options, progress)}` : "";
        navigate(link("workflows"));
        return `${name} was deleted.${report}`;
      },
    });
</script>

{#snippet warnings()}
  {#each catalog.warnings(draft.warnings) as { step, message }, index (index)}
    <Callout tone="warning"><b>{step}:</b> <Sentence text={message} /></Callout>
  {/each}
{/snippet}

{#snippet changes()}
  <ChangeList before={draft.live?.definition} after={copy.definition} />
  {@render warnings()}
{/snippet}

{#snippet testFields()}
  {@render warnings()}
  <BrandField bind:value={form.brand} />
  <DataFields legend="Data" {required} bind:rows={form.data} />
{/snippet}

{#if canSendTest()}<Button disabled={!!draft.conflict} onclick={test}>Send me a test</Button>
{:else}<small>To send yourself tests, sign in with an email address.</small>{/if}
{#if draft.live?.updated_at && !draft.differsFromLive}<PromoteButton workflow={name} />{/if}
<Button
  variant="primary"
  disabled={!!draft.conflict || !draft.differsFromLive || !(draft.stored || draft.isUnsaved)}
  onclick={publish}
>
  Publish
</Button>
<Menu
  label="More actions"
  items={[
    draft.stored && { label: "Discard draft", danger: true, onselect: discard },
    !!draft.live?.updated_at && { label: "Delete workflow", danger: true, onselect: remove },
  ]}
/>
