<!-- One provider's state and figures, with its backlog while it has one. -->
<script lang="ts">
  import type { Entry, Settings } from "../api/settings";
  import { live } from "../shell/live.svelte";
  import { link } from "../shell/router.svelte";
  import Actions from "../ui/Actions.svelte";
  import Badge from "../ui/Badge.svelte";
  import Callout from "../ui/Callout.svelte";
  import Card from "../ui/Card.svelte";
  import ChannelIcon from "../ui/ChannelIcon.svelte";
  import { channelLabel } from "../ui/channels";
  import { menuItemFor } from "../ui/confirm.svelte";
  import { capitalize, formatDuration, formatNumber, formatPercent, humanize, plural } from "../ui/format";
  import Stat from "../ui/Stat.svelte";
  import Time from "../ui/Time.svelte";
  import type { MenuEntry } from "../ui/types";
  import { recoveryItems, trafficActions } from "./actions";
  import Backlog from "./Backlog.svelte";
  import { divertItem } from "./divert";
  import ProviderSetup from "./ProviderSetup.svelte";
  import type { ProviderStatus } from "./status";

  interface Props {
    provider: ProviderStatus;
    /** Only an admin has these two. */
    settings?: Settings;
    entry?: Entry;
    saved?: Entry;
    /** Why it sends nothing, for its badge. */
    inactive?: string;
  }

  let { provider, settings, entry, saved = $bindable(), inactive }: Props = $props();
  let setup = $state<ProviderSetup>();

  const { name, channel, circuit, override, calls, accepted, rateLimit, meanLatencyMs, oldestDueMs } =
    $derived(provider);
  const isDown = $derived(!!circuit || provider.isFailing);
  const isOutbox = $derived(!channel && (name === "outbox" || !!entry));
  const kind = $derived(settings?.forms.find(({ kind }) => kind === entry?.values.kind)?.title);
  // After a deletion, `setup` is still bound for a moment without its entry.
  const actionItems = $derived<MenuEntry[]>([
    ...((entry && setup?.setupItems()) ?? []),
    divertItem(provider),
    ...trafficActions(provider).map((action) => menuItemFor(action, "operate")),
    ...((entry && setup?.removalItems()) ?? []),
  ]);
</script>

<Card label={name}>
  <div class="top">
    <ChannelIcon channel={channel ?? "inbox"} tile />
    <div class="name">
      <h2>{name}</h2>
      <small>
        {channel ? (kind ?? channelLabel(channel)) : isOutbox ? "Test outbox, reaches nobody" : "No longer configured"}
      </small>
    </div>
    <div class="row end">
      {#if override.diverted}<Badge tone="warning">Diverted</Badge>{/if}
      {#if override.rate}<Badge tone="warning">Limited to {formatNumber(override.rate)}/s</Badge>{/if}
      {#if provider.isPaused}<a href={link("pauses")}><Badge tone="warning">Paused</Badge></a>{/if}
      {#if circuit}<Badge tone="danger">Circuit open</Badge>{:else if provider.isFailing}<Badge tone="danger">
          Failing
        </Badge>{:else if inactive}<Badge tone="warning">
          {inactive}
        </Badge>{:else if !provider.isPaused && (channel || isOutbox)}<Badge tone="success">Active</Badge>{/if}
      <Actions label="Actions for {name}" size="sm" items={actionItems} />
    </div>
  </div>

  {#if isDown}
    <Callout
      tone="danger"
      title={circuit ? capitalize(circuit.hint) : `The last ${plural(provider.failureStreak, "call")} failed`}
    >
      {#if circuit}
        Sending{circuit.service ? ` to ${circuit.service}` : ""} stopped at <Time at={circuit.since} exact /> ({humanize(
          circuit.cause,
        )}).
      {/if}
      Messages wait, and are sent once this is fixed unless they expire first.
      <div class="row recovery">
        <Actions label="Recover {name}" size="sm" items={[divertItem(provider, "primary"), ...recoveryItems(name)]} />
      </div>
    </Callout>
  {/if}

  {#if settings && entry}<ProviderSetup bind:this={setup} {settings} {entry} bind:saved />{/if}

  <div class="stats">
    <Stat
      plain
      label="Accepted"
      value={formatPercent(accepted, calls)}
      note={calls ? `${formatNumber(accepted)} of ${plural(calls, "call")}` : undefined}
    />
    <Stat plain label="Mean latency" value={meanLatencyMs === undefined ? "–" : formatDuration(meanLatencyMs)} />
    <Stat
      plain
      label="Rate"
      value="{formatNumber(provider.callsPerSecond)}/s"
      note={rateLimit ? `Limit ${formatNumber(rateLimit)}/s` : undefined}
    />
    <Stat
      plain
      label="Waiting"
      value={formatNumber(provider.waiting)}
      note={oldestDueMs ? `Oldest due for ${formatDuration(oldestDueMs)}` : undefined}
    />
    {#if provider.certificateExpiresAt}
      <Stat
        plain
        label="Certificate expires in"
        value={formatDuration(provider.certificateExpiresAt - live.snapshot.now)}
      />
    {/if}
  </div>

  {#if provider.lanes.some((lane) => lane.waiting + lane.sending)}<Backlog {provider} />{/if}
</Card>

<style>
  .top {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 10px;
  }
  .name {
    flex: 1;
    min-width: 30%;
    line-height: 1.3;
  }
  .recovery {
    margin: 10px 0 4px;
  }
  .stats {
    grid-template-columns: repeat(auto-fit, minmax(130px, 1fr));
  }
</style>
