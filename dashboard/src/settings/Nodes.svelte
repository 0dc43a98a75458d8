<!-- The store's state and what it reports, and every node's heartbeat. -->
<script lang="ts">
  import { configWarnings, isSilent } from "../api/live";
  import { adviceFor } from "../overview/config-warnings";
  import { live } from "../shell/live.svelte";
  import { link } from "../shell/router.svelte";
  import Badge from "../ui/Badge.svelte";
  import Callout from "../ui/Callout.svelte";
  import Card from "../ui/Card.svelte";
  import { capitalize, formatDuration, plural } from "../ui/format";
  import PageHeader from "../ui/PageHeader.svelte";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";

  const { snapshot } = $derived(live);
  const findings = $derived([...snapshot.unfit, ...snapshot.findings]);
  const warnings = $derived(configWarnings(snapshot));
  const isUrgent = $derived(warnings.some((warning) => adviceFor(warning, snapshot.recent).isUrgent));
  const differingSections = $derived(snapshot.differing_sections);

  /** One period that covers what all shards report as lost. Their times are truncated to seconds. */
  const lostPeriod = $derived.by(() => {
    const times = snapshot.findings
      .flatMap((finding) => /possibly lost from (.*?) UTC to (.*?) UTC/.exec(finding)?.slice(1) ?? [])
      .map((time) => Date.parse(`${time.replace(" ", "T")}Z`));
    return times.length ? [Math.min(...times), Math.max(...times) + 1000] : [];
  });
</script>

<PageHeader />
{#if snapshot.away}
  <Callout tone="danger" title="The store is unavailable">
    {capitalize(snapshot.away)}. It was last read at <Time at={snapshot.read_at} exact />. Callers are told to retry,
    and everything continues by itself once the store is back.
  </Callout>
{/if}
{#if findings.length}
  <Callout tone="danger" title="The store reports problems">
    <ul>
      {#each findings as finding, index (index)}<li>{finding}</li>{/each}
    </ul>
    {#if snapshot.findings.some((finding) => finding.includes("lost"))}
      Have callers repeat their requests of that period with the same idempotency keys. Requests that are still on
      record are recognised, and messages that were sent and then lost go out again. The nodes' logs name the lost
      notifications.
      <a href={link("reconcile", ...lostPeriod)}>Reconcile that period</a>
    {/if}
  </Callout>
{/if}
{#if snapshot.restored_at && !snapshot.held_back}
  <Callout tone="warning">
    Workflow runs and schedules may be on hold since the restore at <Time at={snapshot.restored_at} exact />.
    <code>belfry restored</code> says whether they are, and releases them.
  </Callout>
{:else if snapshot.restored_at}
  <Callout tone="warning">
    {plural(snapshot.held_back, "delivery is", "deliveries are")} on hold since the restore at
    <Time at={snapshot.restored_at} exact />, and may have been sent before. <code>belfry restored</code> lists and releases
    them.
  </Callout>
{/if}
{#if differingSections.length}
  <Callout tone="warning" title="The nodes' configurations differ">
    They differ in: {differingSections.join(", ")}. This is normal during a rollout, and accepted work waits for a node
    that can do it. If it lasts, give every node the same files and reload.
  </Callout>
{/if}
{#if warnings.length}
  <Callout tone={isUrgent ? "danger" : "warning"} title="Configuration warnings">
    <ul>
      {#each warnings as { text } (text)}<li>{text}</li>{/each}
    </ul>
    <code>belfry check-config</code> shows where each setting comes from.
  </Callout>
{/if}

<Card title="Store">
  {#snippet actions()}
    {#if snapshot.away}<Badge tone="danger">Unavailable</Badge>{:else}<Badge tone="success">Available</Badge>{/if}
  {/snippet}
  <dl class="facts">
    <dt>Location</dt>
    <dd>{snapshot.store.at}</dd>
    <dt>Durability</dt>
    <dd>{capitalize(snapshot.store.durability)}</dd>
  </dl>
</Card>

<Card title="Nodes" plain>
  <Table
    label="Nodes"
    columns={["Node", "Heartbeat", "Version", "Configuration", "Roles", "Started", "Clock"]}
    rows={snapshot.nodes}
    empty="No node has reported yet"
  >
    {#snippet row(node)}
      <td><b>{node.node}</b></td>
      <td>
        <Badge tone={isSilent(snapshot, node) ? "warning" : snapshot.away ? "neutral" : "success"}>
          {isSilent(snapshot, node) ? "Silent, last seen" : ""}
          {formatDuration(Math.max(snapshot.now - node.at, 1000))} ago
        </Badge>
      </td>
      <td>{node.version}</td>
      <td>
        {#if !node.configuration || isSilent(snapshot, node)}
          Unknown
        {:else}
          {#each differingSections as section (section)}
            <div>{section} <code>{node.configuration.sections[section]}</code></div>
          {:else}
            In sync
          {/each}
        {/if}
      </td>
      <td>{node.roles.replaceAll(",", ", ")}</td>
      <td><Time at={node.started_at} /></td>
      <td>{node.lasting.skew_ms ? `${formatDuration(Math.abs(node.lasting.skew_ms))} off the store's` : "In sync"}</td>
    {/snippet}
  </Table>
</Card>

<style>
  ul {
    margin: 4px 0;
    padding-left: 18px;
  }
</style>
