<!-- Asks for the encoding of a file that is not UTF-8, and shows how its special characters then read. -->
<script lang="ts">
  import Callout from "../ui/Callout.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import SelectField from "../ui/SelectField.svelte";
  import Table from "../ui/Table.svelte";
  import { ENCODINGS, sampleLines, type SampleLine } from "./encodings";

  interface Props {
    file: File;
    /** Empty until the user has chosen. */
    encoding: string;
    /** The encoding in which the server last failed to read the file. */
    rejected: string;
  }

  let { file, encoding = $bindable(), rejected }: Props = $props();

  const OPTIONS = [{ value: "", label: "Choose…" }, ...ENCODINGS];
  const COLUMNS = [{ label: "Line", width: "72px" }, "As it will be read"];
</script>

{#if !encoding}
  <Callout tone="warning" title="Choose how to read the letters in this file" alert>
    It is not in the standard encoding, UTF-8, so names with letters such as é, ř or ş could come out wrong. Choose its
    language below, or save it from Excel as “CSV UTF-8” and upload it again.
  </Callout>
{/if}
<SelectField
  label="Encoding of the file"
  options={OPTIONS}
  hint={encoding &&
    "Check the lines below. If a letter is wrong, try another encoding, or save the file as “CSV UTF-8”."}
  error={encoding && encoding === rejected ? "The file cannot be read in this encoding. Choose another." : undefined}
  bind:value={encoding}
/>
{#if encoding}
  {#await sampleLines(file, encoding)}
    <small aria-busy="true">Reading the file…</small>
  {:then samples}
    <Table label="Lines with special characters" columns={COLUMNS} rows={samples} scrolls>
      {#snippet row({ line, text }: SampleLine)}
        <td>{line}</td>
        <td class="wraps">
          {#each text.split(/([^\p{ASCII}…]+)/u) as part, index (index)}
            {#if index % 2}<mark>{part}</mark>{:else}{part}{/if}
          {/each}
        </td>
      {/snippet}
    </Table>
  {:catch}
    <ErrorState message="The file has been moved or changed. Choose it again." />
  {/await}
{/if}

<style>
  /* Accents are hard to tell apart at the size of a table. */
  .wraps {
    font-size: 16px;
  }
  mark {
    border-radius: 3px;
    background: color-mix(in srgb, var(--accent) 18%, transparent);
    color: inherit;
  }
</style>
