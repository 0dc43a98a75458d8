<script lang="ts">
  import Badge from "./Badge.svelte";
  import { statusLabel, statusTone } from "./status";

  let { state, label }: { state: string; label?: string } = $props();
</script>

<Badge tone={statusTone(state)}>{label ?? statusLabel(state)}</Badge>
