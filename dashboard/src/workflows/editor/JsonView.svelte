<!-- The definition as the API takes it. Each edit that parses goes into the working copy. -->
<script lang="ts">
  import { toApiError } from "../../api/client";
  import type { Definition } from "../../api/workflows";
  import CodeEditor from "../../editor/code/CodeEditor.svelte";
  import { formatJson, isObject } from "../definition/json";
  import Sentence from "../../ui/Sentence.svelte";
  import type { WorkingCopy } from "./working-copy.svelte";

  let { copy }: { copy: WorkingCopy } = $props();

  /** The user's own layout is kept for as long as it stands for the working copy. */
  let typed = $state.raw<{ text: string; definition: Definition }>();
  const text = $derived(
    copy.invalidJson?.text ?? (typed?.definition === copy.definition ? typed.text : formatJson(copy.definition)),
  );

  function onchange(text: string) {
    try {
      const definition: Definition = JSON.parse(text);
      if (!isObject(definition)) throw new Error("A definition is an object");
      copy.edit(definition, { group: "json" });
      typed = { text, definition: copy.definition };
    } catch (error) {
      copy.invalidJson = { text, reason: toApiError(error).message };
    }
  }
</script>

<div class="pane">
  <CodeEditor path="data.json" label="Definition" {text} isReadOnly={false} {onchange} />
  <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
  <ul class="findings" aria-label="Problems" tabindex="0">
    {#if copy.invalidJson}<li class="error">{copy.invalidJson.reason}. The draft keeps the last valid JSON.</li>
    {:else}
      {#each copy.problems as { step, field, message }, index (index)}
        <li class="error"><b>{[step, field].filter(Boolean).join(" › ")}</b> <Sentence text={message} /></li>
      {:else}<li class="muted">No problems. The API and the command line take this same JSON.</li>{/each}
    {/if}
  </ul>
</div>
