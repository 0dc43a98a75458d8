<!-- Plays the draft in virtual time, again after each change to the form. -->
<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import { untrack } from "svelte";
  import { toApiError, type ApiError } from "../../api/client";
  import { playWorkflow, type Played } from "../../api/workflows";
  import Button from "../../ui/Button.svelte";
  import Callout from "../../ui/Callout.svelte";
  import Checkbox from "../../ui/Checkbox.svelte";
  import Disclosure from "../../ui/Disclosure.svelte";
  import ErrorState from "../../ui/ErrorState.svelte";
  import Field from "../../ui/Field.svelte";
  import { capitalize, plural } from "../../ui/format";
  import Skeleton from "../../ui/Skeleton.svelte";
  import BrandField from "../data/BrandField.svelte";
  import DataFields from "../data/DataFields.svelte";
  import type { Row } from "../data/rows";
  import type { WorkflowDraft } from "../editor/draft.svelte";
  import SequenceField from "../fields/SequenceField.svelte";
  import Sentence from "../../ui/Sentence.svelte";
  import { playFormOf } from "./forms.svelte";
  import PersonFields from "./PersonFields.svelte";
  import { adaptForm, addPerson, NAMES, suggestData, toScenario, type Person } from "./scenario";
  import Timeline from "./Timeline.svelte";

  let { draft, sampleData }: { draft: WorkflowDraft; sampleData: Row[] } = $props();

  const DEBOUNCE_MS = 300;

  const { owner, name, copy } = untrack(() => draft);
  const form = $state(playFormOf(owner, name));
  let usesDrafts = $state(true);
  let outcome = $state.raw<{ request: typeof request; played?: Played; error?: ApiError }>();
  let inFlight: Promise<unknown> = Promise.resolve();

  $effect.pre(() => {
    void [copy.definition, sampleData];
    untrack(() => {
      suggestData(form, sampleData);
      adaptForm(form, copy.definition);
    });
  });

  const request = $derived({
    definition: copy.definition,
    scenario: toScenario(form, copy.definition),
    template_drafts: usesDrafts,
  });
  const problems = $derived(outcome?.error?.errors?.map(({ detail }) => detail) ?? outcome?.played?.problems ?? []);

  /** One request at a time, because the server plays one scenario per tenant at a time. */
  function play(wanted = request) {
    inFlight = inFlight.then(async () => {
      if (wanted !== request) return;
      const result = await playWorkflow(name, wanted, { owner }).then(
        (played) => ({ played }),
        (error) => ({ error: toApiError(error) }),
      );
      outcome = { request: wanted, ...result };
    });
  }

  $effect(() => {
    const timer = setTimeout(play, DEBOUNCE_MS, request);
    return () => clearTimeout(timer);
  });
</script>

<section class="pane" aria-label="Scenario">
  <div class="heading">
    <div>
      <h2>Scenario</h2>
      <small>Plays in virtual time. Nothing is sent or fetched.</small>
    </div>
  </div>
  <div class="stack fields">
    <Disclosure label="Trigger, with {plural(form.data.length, 'data field')}">
      <DataFields legend="Data" bind:rows={form.data} />
      <Field
        label="Triggered at"
        type="datetime-local"
        hint="In your time zone. Empty means now."
        bind:value={form.start}
      />
      <Field label="Start later" type="datetime-local" hint="The runs wait until then." bind:value={form.startAt} />
      <Field label="Actor’s name" placeholder="Nobody" bind:value={form.actor} />
      <BrandField bind:value={form.brand} />
      <SequenceField bind:value={form.sequence} />
    </Disclosure>
    {#each form.answers as answer (answer.step)}
      <div class="box" role="group" aria-label="Answer to {answer.step}">
        <h3>Answer to {answer.step}</h3>
        <Checkbox label="The request fails" bind:checked={answer.fails} />
        {#if !answer.fails}<DataFields legend="Data" bind:rows={answer.rows} />{/if}
      </div>
    {/each}
    {#each form.people as { id }, index (id)}
      <PersonFields
        bind:person={form.people[index] as Person}
        definition={copy.definition}
        onremove={form.people.length > 1 ? () => form.people.splice(index, 1) : undefined}
      />
    {/each}
    {#if form.people.length < NAMES.length}<div>
        <Button size="sm" icon={Plus} onclick={() => addPerson(form, copy.definition)}>Add person</Button>
      </div>{/if}
    <Checkbox label="Use unpublished changes to templates" bind:checked={usesDrafts} />
  </div>
</section>
<div class="stack played" aria-busy={outcome?.request !== request || undefined}>
  {#if problems.length}
    <Callout tone="danger" title={outcome?.played ? "This scenario has problems" : "This cannot be played yet"} alert>
      {#each new Set(problems) as text (text)}<p><Sentence text={capitalize(text)} /></p>{/each}
    </Callout>
  {:else if outcome?.error}<ErrorState message={outcome.error.message} onretry={() => play()} />{/if}
  {#if outcome?.played}<Timeline
      played={outcome.played}
      people={form.people}
      fallbackZone={outcome.request.definition.zone ?? "UTC"}
    />
  {:else if !outcome}<Skeleton />{/if}
</div>
