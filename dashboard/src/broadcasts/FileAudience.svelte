<!-- Uploads a file, and shows how it was understood. -->
<script lang="ts">
  import Callout from "../ui/Callout.svelte";
  import Field from "../ui/Field.svelte";
  import FileDrop from "../ui/FileDrop.svelte";
  import Select from "../ui/Select.svelte";
  import ColumnMapping from "./ColumnMapping.svelte";
  import type { Draft } from "./draft.svelte";
  import EncodingQuestion from "./EncodingQuestion.svelte";
  import FileOptions from "./FileOptions.svelte";
  import { FIELDS } from "./mapping";

  let { draft = $bindable(), onchoose }: { draft: Draft; onchoose: (file: File) => void } = $props();

  const ADDRESS_FIELDS = FIELDS.filter(({ value }) => ["email", "phone", "recipient"].includes(value));

  /** The server's advice on an unrecognised header is written for the API. Its other messages are shown as they are. */
  const headerProblem = $derived(
    draft.error?.errors?.some(({ code }) => code === "header_not_found")
      ? "No column has a heading such as “email” or “phone”. Enter the heading of the column that has the addresses."
      : draft.error?.message,
  );
  const named = $derived(draft.columns[0] ?? { name: "", use: "email", variable: "", isEdited: true });
  const nameColumn = (change: object) => (draft.columns = [{ ...named, ...change }]);
</script>

<FileDrop
  label="Audience file"
  hint="CSV, Excel, JSON or a list of addresses. It needs a column of email addresses, phone numbers or recipient IDs."
  file={draft.file}
  busy={draft.isUploading}
  {onchoose}
/>
{#if draft.file && draft.rejectedEncoding !== undefined}
  <EncodingQuestion file={draft.file} rejected={draft.rejectedEncoding} bind:encoding={draft.options.encoding} />
{/if}
{#if draft.lacksHeader}
  <Callout tone="warning">{headerProblem}</Callout>
  <div class="field-grid">
    <Field
      label="Heading of the address column"
      required
      bind:value={() => named.name, (name) => nameColumn({ name })}
    />
    <Field label="It contains">
      {#snippet children(control)}
        <Select {...control} options={ADDRESS_FIELDS} bind:value={() => named.use, (use) => nameColumn({ use })} />
      {/snippet}
    </Field>
  </div>
{:else if draft.upload && draft.columns.length}<ColumnMapping
    bind:columns={() => draft.columns, (columns) => draft.setColumns(columns)}
  />{/if}
{#if draft.file}
  <FileOptions bind:options={draft.options} />
  <small>
    Every row is sent. To send to only some of them, filter the file first. Or have an operator import it under
    Recipients, and choose “Some recipients”.
  </small>
{/if}
