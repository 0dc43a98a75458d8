<!-- Creates or edits one entry of the settings, with the fields that the server describes. -->
<script lang="ts">
  import { onMount, tick, untrack, type Snippet } from "svelte";
  import { errorAt, messageAt, toApiError } from "../api/errors";
  import { entriesOf, type Entry, type FormField, type Settings, type Values } from "../api/settings";
  import Button from "../ui/Button.svelte";
  import Disclosure from "../ui/Disclosure.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import Field from "../ui/Field.svelte";
  import Modal from "../ui/Modal.svelte";
  import { dismissToast, toast } from "../ui/toast.svelte";
  import { saveEntry } from "./actions";
  import { Draft } from "./draft.svelte";
  import { byTable, describeError, essentialKeys, fullLabelOf, pointerOf } from "./fields";
  import SettingInput from "./SettingInput.svelte";

  interface Props {
    title: string;
    description?: string;
    settings: Settings;
    /** Without a name, it is a new entry, and its `stored` values are what the form starts with. */
    entry: Entry;
    fields: FormField[];
    /** The keys that are shown above "More settings". */
    essential?: string[];
    /** The keys that have no field, because `children` and `overrides` or another control set them. */
    omitted?: string[];
    overrides?: Values;
    /** The name of a new entry, until the user types one. A number is added if it is taken. */
    suggestName?: (draft: Draft) => string;
    children?: Snippet;
    onsaved?: (entry: Entry) => void;
    onclose: () => void;
  }

  const props: Props = $props();

  const NAME_POINTER = "/path/name";

  // Fixed when the dialog opens, so that a save fails instead of undoing what someone else has changed since.
  const draft = untrack(() => new Draft(props.entry, props.fields));
  const isNew = !draft.entry.name;
  const takenNames = untrack(() => entriesOf(props.settings, draft.entry.section).map(({ name }) => name));

  const shown = $derived(draft.fields.filter(({ key }) => !props.omitted?.includes(key)));
  const essential = $derived(props.essential ?? essentialKeys(shown));
  const mainFields = $derived(essential.flatMap((key) => shown.filter((field) => field.key === key)));
  const moreFields = $derived(shown.filter(({ key }) => !essential.includes(key)));

  function suggestedName(): string {
    const base = props.suggestName?.(draft) ?? "";
    let name = base;
    for (let number = 2; takenNames.includes(name); number++) name = `${base}-${number}`;
    return name;
  }

  let typedName = $state<string>();
  const name = $derived(isNew ? (typedName ?? suggestedName()) : draft.entry.name);
  let showsMore = $state(false);
  let isSaving = $state(false);
  let failure = $state("");

  const shownPointers = $derived([NAME_POINTER, ...shown.map(({ key }) => pointerOf(key))]);
  const otherErrors = $derived(draft.errors.filter((error) => !shownPointers.some((at) => errorAt([error], at))));
  const problem = $derived(failure || otherErrors.map(describeError).join(" "));

  onMount(dismissToast);

  async function save(body: Values) {
    try {
      const saved = await saveEntry({ ...draft.entry, name: name.trim() }, body);
      toast("Saved.");
      props.onsaved?.(saved);
      props.onclose();
    } catch (thrown) {
      const { errors = [], status, message } = toApiError(thrown);
      draft.errors = errors;
      if (status === 412) failure = "Someone else has changed this meanwhile. Close the dialog and open it again.";
      else if (!errors.length) failure = message;
    }
  }

  async function onsubmit(event: SubmitEvent & { currentTarget: HTMLFormElement }) {
    event.preventDefault();
    const form = event.currentTarget;
    failure = "";
    const body = draft.toBody(shown, props.overrides ?? {});
    if (isNew && takenNames.includes(name.trim())) draft.errors = [{ pointer: NAME_POINTER, detail: "is taken" }];
    else if (body) {
      isSaving = true;
      await save(body);
      isSaving = false;
    }
    showsMore ||= moreFields.some(({ key }) => draft.errorOf(key));
    await tick();
    form.querySelector<HTMLElement>("[aria-invalid=true]")?.focus();
  }
</script>

{#snippet inputs(fields: FormField[])}
  {#each byTable(fields) as [table, members] (table)}
    {#if table}
      <fieldset class="stack">
        <legend>{fullLabelOf(table)}</legend>
        {#each members as field (field.key)}<SettingInput {draft} {field} />{/each}
      </fieldset>
    {:else}{#each members as field (field.key)}<SettingInput {draft} {field} />{/each}{/if}
  {/each}
{/snippet}

<Modal title={props.title} description={props.description} locked={isSaving} onclose={props.onclose}>
  <form class="stack" {onsubmit}>
    {#if isNew}
      <Field
        label="Name"
        hint="Lower-case letters, digits, “-” and “_”. It cannot be changed later."
        error={messageAt(draft.errors, NAME_POINTER)}
        required
        bind:value={() => name, (text: string) => (typedName = text)}
      />
    {/if}
    {@render props.children?.()}
    {@render inputs(mainFields)}
    {#if moreFields.length}
      <div><Disclosure label="More settings" bind:open={showsMore}>{@render inputs(moreFields)}</Disclosure></div>
    {/if}
    <div class="stack footer">
      {#if problem}<ErrorState message={problem} />{/if}
      <div class="row end">
        <Button disabled={isSaving} onclick={props.onclose}>Cancel</Button>
        <Button type="submit" variant="primary" busy={isSaving}>Save</Button>
      </div>
    </div>
  </form>
</Modal>

<style>
  fieldset {
    margin: 0;
    padding: 12px 0 0;
    border: solid var(--border);
    border-width: 1px 0 0;
  }
  legend {
    padding: 0 8px 0 0;
    font-size: var(--text-sm);
    font-weight: 600;
  }
  /* Stays in view while a long form scrolls. */
  .footer {
    position: sticky;
    bottom: -20px;
    margin: -8px -4px -20px;
    padding: 12px 4px 20px;
    background: var(--surface-raised);
  }
  form :global(:is(input, textarea)) {
    scroll-margin-block: 40px 140px;
  }
</style>
