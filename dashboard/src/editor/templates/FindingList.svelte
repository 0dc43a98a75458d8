<!-- A template's problems, each with a link to its place in the source. -->
<script lang="ts">
  import type { Files, Finding } from "../../api/templates";
  import Sentence from "../../ui/Sentence.svelte";
  import StatusBadge from "../../ui/StatusBadge.svelte";

  let { findings, files, onreveal }: { findings: Finding[]; files: Files; onreveal: (finding: Finding) => void } =
    $props();
</script>

{#if findings.length}
  <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
  <ul class="findings" aria-label="Problems" tabindex="0">
    {#each findings as finding (finding)}
      {const place = $derived(finding.line ? `${finding.file}:${finding.line}` : finding.file)}
      <li>
        <StatusBadge state={finding.level} />
        {#if finding.file in files}<button class="quiet" onclick={() => onreveal(finding)}>{place}</button>
        {:else}<code>{place}</code>{/if}
        <Sentence text={finding.message} />
      </li>
    {/each}
  </ul>
{/if}
