<!-- How a broadcast is paced, as the items of a `dl`. -->
<script lang="ts">
  import type { Broadcast } from "../api/broadcasts";
  import { plural } from "../ui/format";

  let { broadcast }: { broadcast: Broadcast } = $props();
  const { canary, rate } = $derived(broadcast);

  const PERIODS: Record<string, string> = { "1s": "second", "1m": "minute", "1h": "hour", "1d": "day" };
</script>

<dt>Class</dt>
<dd>{broadcast.class}</dd>
<dt>Trial</dt>
<dd>{canary ? plural(canary, "row") : "None"}</dd>
<dt>Rate</dt>
<dd>{rate ? `${plural(rate.rows, "row")} per ${PERIODS[rate.per ?? "1s"] ?? rate.per}` : "No limit"}</dd>
