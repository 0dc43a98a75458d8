<!-- The live figures: what comes in, and the last 15 minutes. -->
<script lang="ts">
  import { countersBelow, sumCounters, withIntakeOf } from "../api/counters";
  import { currentRates } from "../api/live";
  import { providerStatuses } from "../providers/status";
  import { live } from "../shell/live.svelte";
  import { link, router } from "../shell/router.svelte";
  import Card from "../ui/Card.svelte";
  import { formatNumber, formatPercent, humanize, plural } from "../ui/format";
  import Stat from "../ui/Stat.svelte";
  import { intakeScope } from "./labels";

  const MAX_CLASSES = 5;

  const { recent, unknown } = $derived(live.snapshot);
  const providers = $derived(providerStatuses(live.snapshot));
  const rates = $derived(withIntakeOf(currentRates(live.snapshot), router.environment));
  const calls = $derived(sumCounters(recent, "call"));
  const accepted = $derived(providers.reduce((total, provider) => total + provider.accepted, 0));
  const intake = $derived(
    countersBelow(rates, "in")
      .slice(0, MAX_CLASSES)
      .map(([name, rate]) => `${name} ${formatNumber(rate)}/s`),
  );
  const duplicates = $derived(
    countersBelow(recent, "repeat").map(([hop, count]) => `${formatNumber(count)} via ${humanize(hop)}`),
  );

  const ended = (...states: string[]) => formatNumber(sumCounters(recent, ...states.map((state) => `end/${state}`)));
</script>

<Card
  title="Right now"
  description="Last 15 minutes"
  hint="Incoming {intakeScope(router.environment)}. The rest covers all environments."
  plain
>
  <div class="stats">
    <Stat
      label="Incoming"
      value="{formatNumber(sumCounters(rates, 'in'))}/s"
      note={intake.join(", ")}
      href={link("activity")}
    />
    <Stat
      label="Calls accepted"
      value={formatPercent(accepted, calls)}
      note="Of {plural(calls, 'provider call')}"
      href={link("providers")}
    />
    <Stat
      label="Not delivered"
      value={ended("failed", "bounced", "expired", "parked")}
      title="Failed, bounced, expired"
      href={link("activity", "failed")}
    />
    <Stat
      label="Unknown outcome"
      value={formatNumber(unknown)}
      title="All still on record"
      href={link("activity", "unknown")}
    />
    <Stat
      label="Skipped"
      value={ended("suppressed", "cancelled", "superseded")}
      title="Suppressed or cancelled"
      href={link("activity", "suppressed")}
    />
    <Stat
      label="Duplicates blocked"
      value={formatNumber(sumCounters(recent, "repeat"))}
      note={duplicates.join(", ")}
      href={link("repeats")}
    />
  </div>
</Card>
