<!-- The changes from one definition to another, step by step and in words. -->
<script lang="ts">
  import type { Definition } from "../../api/workflows";
  import Badge from "../../ui/Badge.svelte";
  import { capitalize } from "../../ui/format";
  import { describeChanges } from "../definition/describe";
  import { isDrawable } from "../definition/shape";
  import Sentence from "../../ui/Sentence.svelte";

  let { before, after }: { before?: Definition; after: Definition } = $props();

  const TONES = { added: "success", removed: "danger", changed: "info", moved: "neutral", renamed: "neutral" } as const;
  const changes = $derived([before ?? after, after].every(isDrawable) ? describeChanges(before, after) : []);
</script>

<ul aria-label="Changes">
  {#each changes as change (`${change.action} ${change.name}`)}
    <li>
      <div><Badge tone={TONES[change.action]} dot={false}>{capitalize(change.action)}</Badge></div>
      <div>
        <b>{change.name}</b>
        {#each change.before as text, index (index)}<p class="muted"><del><Sentence {text} /></del></p>{/each}
        {#each change.after as text, index (index)}<p><Sentence {text} /></p>{/each}
      </div>
    </li>
  {/each}
</ul>

<style>
  ul {
    display: grid;
    gap: 12px;
    margin: 0;
    padding: 0;
    font-size: var(--text-sm);
  }
  li {
    display: grid;
    grid-template-columns: 84px minmax(0, 1fr);
  }
</style>
