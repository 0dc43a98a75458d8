<!-- The files of one locale, their problems, and the sample data. -->
<script lang="ts">
  import { tick } from "svelte";
  import type { Finding, Place } from "../../api/templates";
  import { can } from "../../shell/session.svelte";
  import { confirmAction } from "../../ui/confirm.svelte";
  import { plural } from "../../ui/format";
  import Segmented from "../../ui/Segmented.svelte";
  import { toast } from "../../ui/toast.svelte";
  import CodeEditor from "../code/CodeEditor.svelte";
  import { samplePeople } from "../preview/people.svelte";
  import type { TemplateDraft } from "./draft.svelte";
  import * as layout from "./files";
  import FindingList from "./FindingList.svelte";

  interface Props {
    draft: TemplateDraft;
    findings: Finding[];
    locales: string[];
    locale: string;
    hidden: boolean;
    onselect: (path: string) => void;
  }
  let { draft, findings, locales, locale = $bindable(), hidden, onselect }: Props = $props();

  /** Highlighted as JSON. No file of a template can have this path. */
  const PEOPLE_PATH = "/people/sample.json";

  const isReadOnly = !can("edit");
  let selected = $state("");
  let sampleTab = $state("Data");
  let sourceEditor = $state<CodeEditor>();
  let sampleEditor = $state<CodeEditor>();
  let fileInput = $state<HTMLInputElement>();

  const paths = $derived(layout.pathsForLocale(draft.files, locale, locales));
  const samplePath = $derived(layout.samplePathIn(paths));
  const sample = $derived(draft.files[samplePath] ?? "{}\n");
  const showsPeople = $derived(sampleTab === "People");
  const tabs = $derived(paths.filter((path) => path !== samplePath));
  // After a change of locale, the same part stays open.
  const path = $derived(
    tabs.find((tab) => tab === selected) ??
      tabs.find((tab) => layout.baseName(tab) === layout.baseName(selected)) ??
      tabs[0],
  );

  function select(next: string) {
    if (!paths.includes(next)) locale = layout.localeOf(next, locales) ?? locales[0] ?? locale;
    if (layout.isSample(next)) sampleTab = "Data";
    else selected = next;
    onselect(next);
  }

  export async function reveal(finding: Place) {
    select(finding.file);
    await tick();
    (finding.file === samplePath ? sampleEditor : sourceEditor)?.reveal(finding);
  }

  function addFile() {
    confirmAction({
      label: "Add a file",
      description: "For example sms.txt, or de/subject.txt for a translation. List new channels in meta.toml.",
      isLocal: true,
      fields: [{ name: "path", label: "Path", pattern: "[\\w\\-]+(/[\\w\\-]+)*\\.(txt|md|html|mjml|json|toml)" }],
      run(_, { path = "" }) {
        // A translation starts as a copy of the original.
        draft.write(path, draft.files[path] ?? draft.files[layout.baseName(path)] ?? "");
        select(path);
        return "";
      },
    });
  }

  async function attach(input: HTMLInputElement) {
    const file = input.files?.[0];
    input.value = "";
    if (!file) return;
    if (file.size > layout.MAX_ATTACHMENT_BYTES) {
      toast(`${file.name} was not added: an attachment can have at most 512 KiB.`, "danger");
      return;
    }
    draft.write(`attachments/${file.name}`, await layout.readAsBase64(file));
    select(`attachments/${file.name}`);
  }

  function removeFile(path: string) {
    confirmAction({
      label: "Remove file",
      description: `${path} will be removed from this draft. Saved versions keep it.`,
      isLocal: true,
      run() {
        draft.remove(path);
        return "";
      },
    });
  }
</script>

<div class="column" {hidden}>
  <section class="pane source" aria-label="Source">
    <div class="files tabs" role="group" aria-label="Files">
      {#each tabs as tab (tab)}
        {const hasError = $derived(findings.some(({ file, level }) => file === tab && level === "error"))}
        <button aria-pressed={tab === path} class={{ error: hasError }} onclick={() => select(tab)}>
          {tab}{#if hasError}<span role="img" aria-label="has errors">✕</span>
          {:else if draft.files[tab] !== draft.savedFiles[tab]}<span role="img" aria-label="changed">●</span>{/if}
        </button>
      {/each}
    </div>
    {#if path && layout.isAttachment(path)}
      <p class="code note">
        To attach this file, list it under <code>[[attachments]]</code> in meta.toml. To show an image in the email, use
        <code>src="cid:{layout.baseName(path)}"</code>.
      </p>
    {:else if path}
      <CodeEditor
        bind:this={sourceEditor}
        {path}
        text={draft.files[path] ?? ""}
        {findings}
        {sample}
        {isReadOnly}
        onchange={(text) => draft.write(path, text)}
      />
    {/if}
    {#if !isReadOnly}
      <div class="bar footer">
        <span class="muted" aria-live="polite">
          {findings.length ? plural(findings.length, "problem") : "No problems"}
        </span>
        <div>
          <button class="quiet" onclick={addFile}>Add a file</button>
          <button class="quiet" onclick={() => fileInput?.click()}>Upload</button>
          {#if path}<button class="quiet" onclick={() => removeFile(path)}>Remove file</button>{/if}
          <input bind:this={fileInput} type="file" hidden onchange={(event) => attach(event.currentTarget)} />
        </div>
      </div>
    {/if}
    <FindingList {findings} files={draft.files} onreveal={reveal} />
  </section>
  <section class="pane sample" aria-label="Sample">
    <div class="bar">
      <h2>Sample</h2>
      <small>{showsPeople ? "Not saved" : samplePath}, used for previews and tests only</small>
      <Segmented label="Part of the sample" options={["Data", "People"]} bind:value={sampleTab} />
    </div>
    <CodeEditor
      bind:this={sampleEditor}
      path={showsPeople ? PEOPLE_PATH : samplePath}
      label={showsPeople ? "Sample people" : "Sample data"}
      text={showsPeople ? samplePeople.text : sample}
      {findings}
      {isReadOnly}
      onchange={(text) => (showsPeople ? (samplePeople.text = text) : draft.write(samplePath, text))}
    />
  </section>
</div>
