<!-- Asks about an action and runs it. The shell shows it; screens call `confirmAction`. -->
<script lang="ts">
  import { untrack } from "svelte";
  import { newIdempotencyKey } from "../api/client";
  import { toApiError } from "../api/errors";
  import { router } from "../shell/router.svelte";
  import Button from "./Button.svelte";
  import Callout from "./Callout.svelte";
  import Checkbox from "./Checkbox.svelte";
  import { closeConfirmation, NO_REASON, pendingAction, type Action, type ActionField } from "./confirm.svelte";
  import ErrorState from "./ErrorState.svelte";
  import Field from "./Field.svelte";
  import Modal from "./Modal.svelte";
  import { refreshAll } from "./resource.svelte";
  import SelectField from "./SelectField.svelte";
  import Sentence from "./Sentence.svelte";
  import { toast } from "./toast.svelte";

  const props: { action: Action } = $props();

  // These are fixed when the dialog opens, because the action may outlive it and the user may change tenant meanwhile.
  const action = untrack(() => props.action);
  const { owner } = router;
  const key = newIdempotencyKey();
  const impact = action.impact?.();

  let progress = $state("");
  let problem = $state("");

  async function onsubmit(event: SubmitEvent & { currentTarget: HTMLFormElement }) {
    event.preventDefault();
    const entries = [...new FormData(event.currentTarget)].filter(([, value]) => value);
    const { why: typedReason = "", ...values } = Object.fromEntries(entries) as Record<string, string>;
    const why = action.reason ?? (typedReason.trim() || (action.isReasonOptional ? NO_REASON : ""));
    [progress, problem] = ["Working…", ""];
    try {
      const result = await action.run({ why, key, owner }, values, (text) => (progress = text));
      toast(typeof result === "string" ? result : "Done.");
      if (pendingAction() === action) closeConfirmation();
    } catch (error) {
      [progress, problem] = ["", toApiError(error).message];
      if (pendingAction() !== action) toast(`${action.label} failed: ${problem}`, "danger");
    }
    refreshAll();
  }
</script>

{#snippet controls(fields: ActionField[])}
  {#each fields as { options, optional, ...field } (field.name)}
    {#if options}
      <SelectField label={field.label} hint={field.hint} name={field.name} value={field.value?.toString()} {options} />
    {:else if field.type === "checkbox"}<Checkbox label={field.label} name={field.name} checked={!!field.checked} />
    {:else}<Field required={!optional} {...field} />{/if}
  {/each}
{/snippet}

<Modal
  title={action.title ?? action.label}
  description={action.description}
  locked={!!progress}
  onclose={closeConfirmation}
>
  <form class="stack" {onsubmit}>
    {#if impact}
      <div aria-live="polite">
        <Callout tone={action.danger ? "warning" : "info"}>
          {#await impact}Checking…{:then sentence}{sentence}{:catch error}{toApiError(error).message}{/await}
        </Callout>
      </div>
    {/if}
    {#each action.warnings ?? [] as { text, isError }, index (index)}
      <Callout tone={isError ? "danger" : "warning"}>{isError ? "Error" : "Warning"}: <Sentence {text} /></Callout>
    {/each}
    {@render controls(action.fields ?? [])}
    {#if action.advancedFields}
      <!-- Unlike a `Disclosure`, this keeps its fields in the form while it is closed. -->
      <details>
        <summary>More options</summary>
        <div class="stack">{@render controls(action.advancedFields)}</div>
      </details>
    {/if}
    {@render action.content?.()}
    {#if !action.reason && !action.isLocal}
      <Field
        label={action.isReasonOptional ? "Reason (optional)" : "Reason"}
        hint="Recorded in the audit log."
        name="why"
        value={action.suggestedReason}
        required={!action.isReasonOptional}
        maxlength={200}
      />
    {/if}
    {#if problem}<ErrorState message={problem} />{/if}
    <!-- The confirm button is first in the tab order, so that Enter confirms a dialog that has no fields. -->
    <div class="row buttons">
      <Button type="submit" variant={action.danger ? "danger-solid" : "primary"} busy={!!progress}>
        {progress || action.label}
      </Button>
      <Button disabled={!!progress} onclick={closeConfirmation}>
        {action.label.startsWith("Cancel") ? "Back" : "Cancel"}
      </Button>
    </div>
  </form>
</Modal>

<style>
  summary {
    font-size: var(--text-sm);
    cursor: pointer;
  }
  details[open] summary {
    margin-bottom: 12px;
  }
  .buttons {
    flex-direction: row-reverse;
    margin-top: 4px;
  }
</style>
