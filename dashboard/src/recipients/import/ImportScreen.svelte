<!-- Imports a file of profiles: the file, the questions about it, and the report. -->
<script lang="ts">
  import { importFile, type ImportResult } from "../../api/imports";
  import EncodingQuestion from "../../broadcasts/EncodingQuestion.svelte";
  import { link } from "../../shell/router.svelte";
  import Button from "../../ui/Button.svelte";
  import Card from "../../ui/Card.svelte";
  import { confirmAction } from "../../ui/confirm.svelte";
  import FileDrop from "../../ui/FileDrop.svelte";
  import { formatNumber, plural } from "../../ui/format";
  import PageHeader from "../../ui/PageHeader.svelte";
  import { ImportDraft } from "./draft.svelte";
  import ImportQuestions from "./ImportQuestions.svelte";
  import ImportReport from "./ImportReport.svelte";

  let draft = $state.raw<ImportDraft>();
  let result = $state.raw<ImportResult>();

  const hasOpenQuestions = $derived(
    !!draft?.check?.consent.some(({ undecided }) => undecided) || (!!draft?.check?.hidden_rows && !draft.hiddenRows),
  );

  function chooseFile(file: File): void {
    draft = new ImportDraft(file);
    result = undefined;
    void draft.runCheck();
  }

  function confirmImport({ file, query }: ImportDraft): void {
    confirmAction({
      label: "Import",
      title: `Import ${file.name}`,
      description:
        "New IDs become recipients, and stored ones are updated. An empty cell leaves the stored value. Keep this page open until it ends.",
      isReasonOptional: true,
      async run(confirmation, _, progress) {
        result = await importFile(file, query, confirmation, ({ done, of }) => {
          progress(`${formatNumber(done)} of ${formatNumber(of)}`);
        });
        if (!result.error) draft = undefined;
        return "";
      },
    });
  }

  function onsubmit(event: SubmitEvent): void {
    event.preventDefault();
    if (draft?.isChecked) confirmImport(draft);
    else void draft?.runCheck();
  }
</script>

<PageHeader title="Import recipients" back={{ label: "Recipients", href: link("recipients") }} />
{#if result}<ImportReport {result} />{/if}
<form class="stack" {onsubmit}>
  <Card label="File">
    <FileDrop
      label="File of recipients"
      hint="CSV, Excel or JSON, of at most 16 MiB, with one person in each row. Nothing is stored until you confirm."
      file={draft?.file}
      busy={draft?.isChecking}
      onchoose={chooseFile}
    />
    {#if draft?.rejectedEncoding !== undefined}
      <EncodingQuestion file={draft.file} rejected={draft.rejectedEncoding} bind:encoding={draft.options.encoding} />
    {/if}
  </Card>
  {#if draft}
    <ImportQuestions bind:draft />
    <div class="row spread">
      <small role="status">
        {draft.isChecked && hasOpenQuestions ? "To continue, answer the questions above." : ""}
      </small>
      <Button
        type="submit"
        variant="primary"
        busy={draft.isChecking}
        disabled={draft.lacksEncoding || (draft.isChecked && (hasOpenQuestions || !draft.check?.rows))}
      >
        {draft.isChecked ? `Import ${plural(draft.check?.rows ?? 0, "row")}` : "Apply and check"}
      </Button>
    </div>
  {/if}
</form>
