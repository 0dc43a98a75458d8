<!-- What became of a broadcast's rows on their way to being sent, and how it is paced. -->
<script lang="ts">
  import type { Broadcast } from "../api/broadcasts";
  import Card from "../ui/Card.svelte";
  import CopyId from "../ui/CopyId.svelte";
  import { formatNumber } from "../ui/format";
  import Stat from "../ui/Stat.svelte";
  import type { ResultCounter } from "./results.svelte";
  import Settings from "./Settings.svelte";

  let { broadcast, counter }: { broadcast: Broadcast; counter: ResultCounter } = $props();

  const { progress } = $derived(broadcast);
  const results = $derived(counter.results.value);
</script>

<div class="stats">
  <Stat label="Rows processed" value={formatNumber(progress.walked)} note="{formatNumber(progress.left)} left" />
  <Stat
    label="Messages created"
    value={formatNumber(progress.accepted - progress.suppressed)}
    note={progress.scheduled ? `${formatNumber(progress.scheduled)} for a later time` : "Passed on for delivery"}
  />
  <Stat label="Suppressed" value={formatNumber(progress.suppressed)} note="Opted out or blocked" />
  <Stat
    label="Duplicates"
    value={formatNumber(progress.repeats + progress.differing)}
    note={progress.differing ? `${formatNumber(progress.differing)} with different content` : "Not sent again"}
  />
  <Stat
    label="Rejected"
    value={formatNumber(progress.refused)}
    note="Could not be accepted"
    tone={progress.refused ? "danger" : undefined}
  />
  {#if results}<Stat label="Not wanted" value={formatNumber(results.not_wanted)} note="Cancelled or opted out" />{/if}
</div>
<Card label="Settings">
  <dl class="facts">
    <Settings {broadcast} />
    <dt>ID</dt>
    <dd><CopyId value={broadcast.id} /></dd>
  </dl>
</Card>
