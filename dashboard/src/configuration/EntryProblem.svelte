<script lang="ts">
  import type { Entry } from "../api/settings";
  import Callout from "../ui/Callout.svelte";

  let { entry }: { entry: Entry } = $props();

  const consequence = $derived.by(() => {
    if (entry.section === "alerts.to") return "no alerts are sent";
    return entry.section === "http" && entry.name === "cors_origins"
      ? "the origins are not allowed"
      : "their messages wait";
  });
</script>

{#if entry.problem}
  <Callout tone="danger" title="These settings are not in effect, so {consequence}">{entry.problem}.</Callout>
{/if}
