<!-- The second step: a file, a topic or stored recipients. -->
<script lang="ts">
  import ArrowRight from "@lucide/svelte/icons/arrow-right";
  import type { Broadcast } from "../api/broadcasts";
  import { get, type Page } from "../api/client";
  import type { Topic } from "../api/topics";
  import { link } from "../shell/router.svelte";
  import Button from "../ui/Button.svelte";
  import Callout from "../ui/Callout.svelte";
  import Card from "../ui/Card.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import Field from "../ui/Field.svelte";
  import { formatNumber, plural } from "../ui/format";
  import Load from "../ui/Load.svelte";
  import RadioCards from "../ui/RadioCards.svelte";
  import ConditionField from "../workflows/fields/ConditionField.svelte";
  import type { Subject } from "../workflows/fields/subjects";
  import ConsentTable from "./ConsentTable.svelte";
  import type { Draft } from "./draft.svelte";
  import FileAudience from "./FileAudience.svelte";
  import RowProblems from "./RowProblems.svelte";
  import RowQuestions from "./RowQuestions.svelte";
  import UploadWarnings from "./UploadWarnings.svelte";

  let { broadcast, draft = $bindable(), ondone }: { broadcast: Broadcast; draft: Draft; ondone: () => void } = $props();

  const SOURCES = [
    { value: "file", label: "Upload a file", description: "One row for each person." },
    { value: "topic", label: "A topic", description: "Its subscribers, except those who muted it." },
    { value: "matching", label: "Some recipients", description: "Those who meet your rules." },
    { value: "everyone", label: "All recipients", description: "Except people who were only invited by email." },
  ] as const;
  const SUBJECTS: Subject[] = [
    { value: "recipient.attributes.", label: "Attribute" },
    { value: "recipient.locale", label: "Locale" },
    { value: "recipient.time_zone", label: "Time zone" },
    { value: "recipient.id", label: "ID" },
  ];
  const listId = $props.id();

  const loadTopics = () => get<Page<Topic>>("/v1/topics", { limit: 1000 });

  const isFile = $derived(draft.source === "file");
  const lacksRules = $derived(draft.source === "matching" && !draft.condition.trim());
  const upload = $derived((isFile ? draft.file : draft.isUploaded) ? draft.upload : undefined);
  const conditionError = $derived(draft.error?.errors?.find(({ pointer }) => pointer === "/recipients/if")?.detail);
  const needsCheck = $derived(isFile && !!draft.file && !draft.isUploaded);
  const consent = $derived((isFile && upload?.consent) || []);
  const openQuestions = $derived(consent.filter(({ undecided }) => undecided).length);
  const isUndecided = $derived(openQuestions > 0 || !!upload?.warnings?.some(({ option }) => option));
  const cannotSubmit = $derived(
    isFile ? !draft.file || draft.lacksEncoding || (!needsCheck && isUndecided) : lacksRules,
  );

  function chooseFile(file: File) {
    draft.chooseFile(file);
    void draft.submitAudience(broadcast);
  }

  /** A file's mapping is shown again after each change. The other audiences have nothing to check. */
  async function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    if (needsCheck) await draft.submitAudience(broadcast);
    else if (isFile || ((await draft.submitAudience(broadcast)) && draft.upload?.broadcast.rows)) ondone();
  }

  $effect(() => draft.save());

  const setCondition = (condition: string) => ([draft.condition, draft.error] = [condition, undefined]);
  const selectSource = (source: Draft["source"]) => ([draft.source, draft.error] = [source, undefined]);
</script>

<form class="stack" {onsubmit}>
  <Card title="Audience">
    <RadioCards
      label="Audience"
      options={SOURCES}
      disabled={draft.isUploading}
      bind:value={() => draft.source, selectSource}
    />
    {#if isFile}<FileAudience bind:draft onchoose={chooseFile} />
    {:else if draft.source === "topic"}
      <Load from={loadTopics}>
        {#snippet children({ data: topics })}
          {const chosen = $derived(topics.find(({ name }) => name === draft.topic))}
          <Field
            label="Topic"
            placeholder={topics.length ? "Choose or type a topic" : "No topic has subscribers yet"}
            hint="{chosen
              ? `${plural(chosen.subscribers, 'subscriber')}. `
              : ''}People who subscribe or leave after this step are not added or removed."
            required
            list={listId}
            bind:value={draft.topic}
          />
          <datalist id={listId}>
            {#each topics as { name, title, subscribers } (name)}<option value={name}>
                {title ? `${title}, ` : ""}{plural(subscribers, "subscriber")}
              </option>{/each}
          </datalist>
        {/snippet}
      </Load>
    {:else}
      {#if draft.source === "matching"}
        <ConditionField
          label="Rules"
          subjects={SUBJECTS}
          value={draft.condition}
          error={conditionError}
          onchange={setCondition}
        />
      {/if}
      <Callout>Recipients who are added after this step are not included. Opt-outs still apply.</Callout>
    {/if}
    {#if draft.error && !draft.lacksHeader && !conditionError}<ErrorState message={draft.error.message} />{/if}
    {#if upload && !isFile && !upload.broadcast.rows}<ErrorState message="No recipient was selected." />{/if}
    {#if upload}<UploadWarnings notes={upload} />{/if}
  </Card>
  {#if isFile && upload}<RowQuestions notes={upload} bind:choices={draft.rowChoices} />{/if}
  {#if consent.length}
    {#if openQuestions}
      <Callout tone="warning" title="{plural(openQuestions, 'consent value is', 'consent values are')} not understood">
        To continue, choose whether to send to those rows or skip them.
      </Callout>
    {/if}
    <ConsentTable
      values={consent}
      pending={needsCheck ? draft.answers : undefined}
      onanswer={(key, effect) => (draft.answers[key] = effect)}
    />
  {/if}
  {#if upload}<RowProblems
      title="Skipped rows"
      problems={upload.broadcast.bad}
      total={upload.broadcast.bad_rows}
    />{/if}
  <div class="row spread">
    <div>
      {#if draft.createdWith}<Button href={link("new-broadcast", broadcast.id)}>Back</Button>{/if}
    </div>
    <div class="row">
      {#if draft.isUploading && broadcast.selecting}
        {const { checked, selected } = $derived(broadcast.selecting)}
        <span class="count muted" role="status">
          {plural(checked, "recipient")} checked, {formatNumber(selected)} selected
        </span>
      {:else if isFile && upload && draft.isUploaded}
        {const { rows = 0, bad_rows } = $derived(upload.broadcast)}
        <span class="count muted" role="status">
          {plural(rows, "row")} read{bad_rows ? `, ${plural(bad_rows, "row")} skipped` : ""}
        </span>
      {/if}
      <Button type="submit" variant="primary" busy={draft.isUploading} disabled={cannotSubmit}>
        {#if needsCheck}Apply and check{:else}Continue <ArrowRight size={15} />{/if}
      </Button>
    </div>
  </div>
</form>

<style>
  .count {
    margin-right: 4px;
    font-size: var(--text-sm);
  }
</style>
