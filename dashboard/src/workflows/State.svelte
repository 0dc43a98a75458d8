<!-- The state of a run or a trigger, or the outcome of a step. -->
<script lang="ts">
  import Badge from "../ui/Badge.svelte";
  import { capitalize, humanize } from "../ui/format";
  import { toneOf } from "./labels";

  let { of }: { of: string } = $props();
</script>

<Badge tone={toneOf(of)}>{capitalize(humanize(of))}</Badge>
