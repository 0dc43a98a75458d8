<!-- How many messages wait now, in all environments, and how many of them for a provider that is down. -->
<script lang="ts">
  import { providerStatuses, type ProviderStatus } from "../providers/status";
  import { live } from "../shell/live.svelte";
  import { link } from "../shell/router.svelte";
  import { formatNumber } from "../ui/format";
  import Stat from "../ui/Stat.svelte";

  const providers = $derived(live.isReady ? providerStatuses(live.snapshot) : []);
  const countWaiting = (list: ProviderStatus[]) => list.reduce((total, provider) => total + provider.waiting, 0);
  const blocked = $derived(countWaiting(providers.filter(({ circuit, isFailing }) => circuit ?? isFailing)));
</script>

<Stat
  label="Waiting now"
  value={live.isReady ? formatNumber(countWaiting(providers)) : "–"}
  note={blocked ? `${formatNumber(blocked)} for a provider that is down` : undefined}
  title="Queued or scheduled, in all environments"
  tone={blocked ? "danger" : undefined}
  href={link("providers")}
/>
