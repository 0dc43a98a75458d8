<!-- The time that was set for a broadcast, if any, as the items of a `dl`. -->
<script lang="ts">
  import type { Broadcast } from "../api/broadcasts";
  import { formatSendTime } from "./labels";

  let { broadcast }: { broadcast: Broadcast } = $props();
  const { starts_at, local_time } = $derived(broadcast);
</script>

{#if starts_at}
  <dt>Send time</dt>
  <dd>{formatSendTime(starts_at)}</dd>
{/if}
{#if local_time}
  <dt>Local time</dt>
  <dd>{local_time.at.replace("T", " ")}<small>{local_time.zone} for recipients without a time zone</small></dd>
{/if}
