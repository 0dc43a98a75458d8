<script lang="ts">
  import type { StepKind } from "../api/workflows";
  import { KINDS } from "./kinds";

  let { kind }: { kind: StepKind | "trigger" } = $props();

  const Icon = $derived(KINDS[kind].icon);
</script>

<span class="tile step-icon {kind}"><Icon size="55%" /></span>
