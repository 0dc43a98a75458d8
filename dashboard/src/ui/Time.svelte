<!-- A relative time that keeps itself current, or with `exact` the date and time. The tooltip has both local and UTC. -->
<script lang="ts" module>
  import { createSubscriber } from "svelte/reactivity";

  const subscribeToClock = createSubscriber((update) => {
    const timer = setInterval(update, 5000);
    return () => clearInterval(timer);
  });

  function now(): number {
    subscribeToClock();
    return Date.now();
  }
</script>

<script lang="ts">
  import { formatRelative, formatTime, type Timestamp } from "./format";

  let { at, exact }: { at?: Timestamp | null; exact?: boolean } = $props();
</script>

{#if at}
  {const utc = $derived(new Date(at).toISOString())}
  <time datetime={utc} title="{formatTime(at)} ({utc})">{exact ? formatTime(at) : formatRelative(at, now())}</time>
{:else}<span class="muted">–</span>{/if}
