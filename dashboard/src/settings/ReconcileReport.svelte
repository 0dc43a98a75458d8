<script lang="ts" module>
  const FINDING_TITLES = {
    no_effect: "Never sent",
    duplicate: "Sent more than once",
    no_intent: "Sent without a request",
    unrecorded: "Sent but not recorded",
  };
  type FindingKind = keyof typeof FINDING_TITLES;

  export interface Report {
    id: string;
    from: number;
    until: number;
    by: string;
    asked_at: number;
    /** Why it could not run. */
    failed?: string | null;
    /** The provider logs that were read. */
    logs: unknown[];
    sends: number;
    in_logs: number;
    /** Counts of the period's deliveries by state. */
    states: Record<string, number>;
    notes: string[];
    counts: Partial<Record<FindingKind, number>>;
    findings: {
      kind: FindingKind;
      at: number;
      owner?: string;
      notification?: string;
      provider: string;
      effects: string[];
      detail: string;
    }[];
  }
</script>

<script lang="ts">
  import { formatHash } from "../shell/location";
  import { router } from "../shell/router.svelte";
  import Badge from "../ui/Badge.svelte";
  import Callout from "../ui/Callout.svelte";
  import Card from "../ui/Card.svelte";
  import { formatNumber, formatTime, humanize, plural } from "../ui/format";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";

  let { report }: { report: Report } = $props();

  const kinds = $derived((Object.keys(FINDING_TITLES) as FindingKind[]).filter((kind) => report.counts[kind]));
  const total = $derived(Object.values(report.counts).reduce((sum, count) => sum + count, 0));
  const states = $derived(
    Object.entries(report.states).map(([state, count]) => `${formatNumber(count)} ${humanize(state)}`),
  );
</script>

<Card
  title="{formatTime(report.from)} to {formatTime(report.until)}"
  description="Started by {report.by} at {formatTime(report.asked_at)}"
  label="Report {report.id}"
>
  {#snippet actions()}
    {#if report.failed}<Badge tone="danger">Failed</Badge>
    {:else if total}<Badge tone="danger">{plural(total, "finding")}</Badge>
    {:else if report.logs.length}<Badge tone="success">No findings</Badge>
    {:else}<Badge>No findings, but no log was read</Badge>{/if}
  {/snippet}
  {#if report.failed}<Callout tone="danger">{report.failed}</Callout>
  {:else}
    <dl class="facts">
      <dt>Checked</dt>
      <dd>{plural(report.sends, "send")} compared, {formatNumber(report.in_logs)} of them with a provider's log</dd>
      <dt>Requested</dt>
      <dd>{states.join(", ") || "None"}</dd>
    </dl>
  {/if}
  {#each report.notes as note, index (index)}<small>{note}</small>{/each}
  {#each kinds as kind (kind)}
    {const rows = $derived(report.findings.filter((finding) => finding.kind === kind))}
    {const count = $derived(report.counts[kind] ?? 0)}
    <h3>
      {FINDING_TITLES[kind]}: {formatNumber(count)}{rows.length < count ? ` (the first ${rows.length} are shown)` : ""}
    </h3>
    <Table
      label={FINDING_TITLES[kind]}
      columns={["Time", "Notification", "Provider", "Provider's ids", { label: "Detail", phone: "full" }]}
      {rows}
    >
      {#snippet row({ at, owner, notification, provider, effects, detail })}
        <td><Time {at} exact /></td>
        <td>
          {#if notification}<a class="mono" href={formatHash(owner ?? router.owner, ["notification", notification])}>
              {notification}
            </a>{:else}–{/if}
        </td>
        <td>{provider}</td>
        <td><code>{effects.join(", ") || "–"}</code></td>
        <td>{detail}</td>
      {/snippet}
    </Table>
  {/each}
</Card>
