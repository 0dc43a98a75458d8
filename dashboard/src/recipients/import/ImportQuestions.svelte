<!-- How a file of recipients was understood, which the user can correct. -->
<script lang="ts">
  import type { ConsentEffect, ConsentValue } from "../../api/broadcasts";
  import ConsentTable from "../../broadcasts/ConsentTable.svelte";
  import FileOptions from "../../broadcasts/FileOptions.svelte";
  import Callout from "../../ui/Callout.svelte";
  import Card from "../../ui/Card.svelte";
  import ErrorState from "../../ui/ErrorState.svelte";
  import Field from "../../ui/Field.svelte";
  import { capitalize, plural } from "../../ui/format";
  import Select from "../../ui/Select.svelte";
  import SelectField from "../../ui/SelectField.svelte";
  import Table from "../../ui/Table.svelte";
  import { EMAIL_AND_ID, FIELDS, USES, withoutFlags, withUse, type Column } from "./columns";
  import type { ImportDraft } from "./draft.svelte";

  let { draft = $bindable() }: { draft: ImportDraft } = $props();

  const ID_USES = FIELDS.filter(({ value }) => ["recipient", EMAIL_AND_ID].includes(value));
  const HIDDEN_ROW_CHOICES = [
    { value: "", label: "Choose…" },
    { value: "skip", label: "Import only the visible rows" },
    { value: "include", label: "Import the hidden rows too" },
  ];
  const CONSENT_WORDING = {
    send: "Import",
    skip: "Import as opted out",
    description: "An opt-out in the file is stored with the profile. An import never removes one.",
  };

  const idColumn = $derived(draft.columns[0] ?? { name: "", use: EMAIL_AND_ID, detected: "ignore" });
  const setIdColumn = (change: Partial<Column>) => (draft.columns = [{ ...idColumn, ...change }]);
  const problem = $derived(
    draft.error?.errors?.[0]?.detail.replace(/^(?=has |is )/, "the file ") ?? draft.error?.message,
  );
  const consent = $derived(
    draft.check?.consent.map((value): ConsentValue => ({
      ...value,
      effect: value.effect === "import" ? "send" : "skip",
    })),
  );
  /** OneSignal's export has one row for each device. */
  const hasDevices = $derived(draft.columns.some(({ name }) => name === "device_type"));
</script>

{#if problem && !draft.lacksHeader}<ErrorState message={capitalize(withoutFlags(problem))} />{/if}
{#if draft.lacksHeader}
  <Card label="Recipient IDs">
    <Callout tone="warning">
      No column has a heading such as “id” or “user_id”. Each recipient needs the ID that your application has for them.
      If it has none, their email address can be the ID.
    </Callout>
    <Field
      label="Heading of the column"
      required
      bind:value={() => idColumn.name, (name: string) => setIdColumn({ name })}
    />
    <SelectField
      label="It contains"
      options={ID_USES}
      bind:value={() => idColumn.use, (use?: string) => setIdColumn({ use })}
    />
  </Card>
{:else if draft.check}
  <Card plain title="Columns" description="To use another column in rules and templates, read it as an attribute.">
    <Table label="Columns" columns={["Column in the file", { label: "Read as", width: "40%" }]} rows={draft.columns}>
      {#snippet row({ name, use }: Column)}
        <td class="wraps">{name}</td>
        <td>
          <Select
            aria-label="Read {name} as"
            options={USES}
            bind:value={() => use, (next = "ignore") => (draft.columns = withUse(draft.columns, name, next))}
          />
        </td>
      {/snippet}
    </Table>
  </Card>
  {#if draft.check.hidden_rows}
    <SelectField
      label="{plural(draft.check.hidden_rows, 'row is', 'rows are')} hidden in Excel"
      options={HIDDEN_ROW_CHOICES}
      bind:value={draft.hiddenRows}
    />
  {/if}
  {#if hasDevices}<Field
      label="App of the devices"
      placeholder="Such as com.example.shop"
      bind:value={draft.app}
    />{/if}
  {#if consent?.length}
    <ConsentTable
      values={consent}
      wording={CONSENT_WORDING}
      pending={draft.isChecked ? undefined : draft.answers}
      onanswer={(key: string, effect: ConsentEffect) => (draft.answers[key] = effect)}
    />
  {/if}
{/if}
<FileOptions bind:options={draft.options} />
