<!-- The live figures: the last 15 minutes, what comes in, and each provider's queue. -->
<script lang="ts">
  import { countersBelow, sumCounters, withIntakeOf } from "../api/counters";
  import { currentRates } from "../api/live";
  import { providerStatuses } from "../providers/status";
  import { live } from "../shell/live.svelte";
  import { link, router } from "../shell/router.svelte";
  import Badge from "../ui/Badge.svelte";
  import Card from "../ui/Card.svelte";
  import { channelLabel } from "../ui/channels";
  import { formatDuration, formatNumber, formatPercent, humanize, plural } from "../ui/format";
  import Stat from "../ui/Stat.svelte";
  import Table from "../ui/Table.svelte";
  import type { Column } from "../ui/types";
  import { intakeScope } from "./labels";

  const MAX_CLASSES = 5;
  const COLUMNS = [
    "Provider",
    "Status",
    ...["Waiting", "Longest wait", "Calls per second", "Accepted"].map((label): Column => ({ label, align: "end" })),
  ];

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
  <Table
    label="Providers"
    columns={COLUMNS}
    rows={providers}
    key={({ name }) => name}
    empty="No provider is configured"
    clickable
  >
    {#snippet row(provider)}
      <td>
        <a href={link("providers")}>{provider.name}</a>
        <span class="muted">{provider.channel ? channelLabel(provider.channel) : "Reaches nobody"}</span>
      </td>
      <td>
        {#if provider.circuit}<Badge tone="danger">Circuit open</Badge>
        {:else if provider.isFailing}<Badge tone="danger">Failing</Badge>
        {:else if provider.isPaused}<Badge tone="warning">Paused</Badge>
        {:else if provider.override.diverted}<Badge tone="warning">Diverted</Badge>
        {:else}<Badge tone="success">Active</Badge>{/if}
      </td>
      <td>{formatNumber(provider.waiting)}</td>
      <td>{provider.oldestDueMs ? formatDuration(provider.oldestDueMs) : "–"}</td>
      <td>{formatNumber(provider.callsPerSecond)}</td>
      <td>{formatNumber(provider.accepted)}</td>
    {/snippet}
  </Table>
</Card>

<style>
  td .muted {
    margin-left: 6px;
  }
</style>
