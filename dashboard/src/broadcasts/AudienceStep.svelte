<!-- The second step: a file, a topic or all stored recipients. -->
<script lang="ts">
  import ArrowRight from "@lucide/svelte/icons/arrow-right";
  import type { Broadcast } from "../api/broadcasts";
  import { get } from "../api/client";
  import { link } from "../shell/router.svelte";
  import Button from "../ui/Button.svelte";
  import Callout from "../ui/Callout.svelte";
  import Card from "../ui/Card.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import Field from "../ui/Field.svelte";
  import { plural } from "../ui/format";
  import Load from "../ui/Load.svelte";
  import RadioCards from "../ui/RadioCards.svelte";
  import type { Draft } from "./draft.svelte";
  import FileAudience from "./FileAudience.svelte";
  import RowProblems from "./RowProblems.svelte";
  import UploadWarnings from "./UploadWarnings.svelte";

  let { broadcast, draft = $bindable(), ondone }: { broadcast: Broadcast; draft: Draft; ondone: () => void } = $props();

  const SOURCES = [
    { value: "file", label: "Upload a file", description: "One row for each person." },
    { value: "topic", label: "A topic", description: "Its subscribers, except those who muted it." },
    { value: "everyone", label: "All recipients", description: "Everyone who is stored in this environment." },
  ] as const;
  const listId = $props.id();

  const loadTopics = () =>
    get<{ data: { name: string; title?: string; subscribers: number }[] }>("/v1/topics", { limit: 1000 });

  const isFile = $derived(draft.source === "file");
  const upload = $derived(isFile && draft.file ? draft.upload : undefined);
  const needsCheck = $derived(isFile && !!draft.file && !draft.isUploaded);

  function chooseFile(file: File) {
    draft.chooseFile(file);
    void draft.submitAudience(broadcast);
  }

  /** A file's mapping is shown again after each change. The other audiences have nothing to check. */
  async function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    if (needsCheck) await draft.submitAudience(broadcast);
    else if (isFile || (await draft.submitAudience(broadcast))) ondone();
  }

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
    {:else}<Callout>Recipients who are added after this step are not included. Opt-outs still apply.</Callout>{/if}
    {#if draft.error && !draft.lacksHeader}<ErrorState message={draft.error.message} />{/if}
    {#if upload}<UploadWarnings {upload} />{/if}
  </Card>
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
      {#if upload && draft.isUploaded}
        {const { rows = 0, bad_rows } = $derived(upload.broadcast)}
        <span class="count muted" role="status">
          {plural(rows, "row")} read{bad_rows ? `, ${plural(bad_rows, "row")} skipped` : ""}
        </span>
      {/if}
      <Button type="submit" variant="primary" busy={draft.isUploading} disabled={isFile && !draft.file}>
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
