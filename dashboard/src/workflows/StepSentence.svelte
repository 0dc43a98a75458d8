<!-- What a run did at a step, with conditions in the diagram's words. -->
<script lang="ts">
  import type { RunStep } from "../api/workflows";
  import { describeCondition, parseRules } from "./definition/conditions";
  import Sentence from "../ui/Sentence.svelte";

  let { step }: { step: RunStep } = $props();

  // A failure quotes the source that has to be corrected.
  const inWords = (code: string, condition: string) =>
    step.outcome !== "failed" && parseRules(condition)
      ? `“${describeCondition(condition).replace(/“(.*?)”/g, "‘$1’")}”`
      : code;
</script>

<b>{step.name}</b>
<Sentence text={step.sentence.slice(step.name.length + 1).replace(/`([^`]+)`/g, inWords)} />
