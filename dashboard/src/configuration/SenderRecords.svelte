<!-- The DNS records that a sender's domain needs, and whether each is published. -->
<script lang="ts" module>
  /** The automatic checks run one after another, so that a page with many domains makes one request at a time. */
  let queue: Promise<unknown> = Promise.resolve();
</script>

<script lang="ts">
  import { untrack } from "svelte";
  import { toApiError } from "../api/errors";
  import { checkSender, type DnsRecord, type DnsRecordCheck, type Entry } from "../api/settings";
  import Badge from "../ui/Badge.svelte";
  import Button from "../ui/Button.svelte";
  import Callout from "../ui/Callout.svelte";
  import CopyId from "../ui/CopyId.svelte";
  import Table from "../ui/Table.svelte";
  import type { Tone } from "../ui/types";

  let { entry, records }: { entry: Entry; records: DnsRecord[] } = $props();

  const STATUSES: Record<DnsRecordCheck["status"], { label: string; tone: Tone }> = {
    found: { label: "Found", tone: "success" },
    missing: { label: "Missing", tone: "warning" },
    different: { label: "Different", tone: "danger" },
    unknown: { label: "Could not check", tone: "neutral" },
  };

  /** Absent while a check is waiting or running. */
  let results = $state.raw<DnsRecordCheck[]>();
  let failure = $state("");
  /** Counts the checks, so that a late response does not replace a newer one. */
  let latestCheck = 0;

  function beginCheck(): number {
    results = undefined;
    failure = "";
    return ++latestCheck;
  }

  async function runCheck(check: number) {
    if (check !== latestCheck) return;
    try {
      const response = await checkSender(entry);
      if (check === latestCheck) results = response.records;
    } catch (error) {
      if (check !== latestCheck) return;
      results = [];
      failure = toApiError(error).message;
    }
  }

  /** As text, because every reload of the settings brings new objects. */
  const expected = $derived(JSON.stringify(records));
  $effect(() => {
    void expected;
    const check = untrack(beginCheck);
    queue = queue.then(() => runCheck(check));
    return () => void latestCheck++;
  });

  const statusOf = ({ name }: DnsRecord) =>
    STATUSES[results?.find((result) => result.name === name)?.status ?? "unknown"];
  const problems = $derived(results?.filter(({ status }) => status !== "found") ?? []);
</script>

<Table
  label="DNS records of {entry.name}"
  columns={["Record", "Status", "Type", { label: "Name", width: "30%" }, { label: "Value", width: "40%" }]}
  rows={records}
>
  {#snippet row(record)}
    {const purpose = $derived(record.purpose.toUpperCase())}
    <td>{purpose}</td>
    <td>
      {#if results}<Badge tone={statusOf(record).tone}>{statusOf(record).label}</Badge>{:else}<Badge>
          Checking…
        </Badge>{/if}
    </td>
    <td>{record.type}</td>
    <td><CopyId value={record.name} label="the {purpose} name" /></td>
    <td><CopyId value={record.value} label="the {purpose} value" /></td>
  {/snippet}
</Table>
<div class="stack" role="status">
  {#if failure}<Callout tone="danger" title="The check could not be run">{failure}</Callout>{/if}
  {#each problems as { name, purpose, detail, published } (name)}
    <p>
      <strong>{purpose.toUpperCase()}:</strong>
      {detail}
      {#each published as value, index (index)}<small>Published now: <code>{value}</code></small>{/each}
    </p>
  {:else}
    {#if results?.length}<p>Every record is published.</p>{/if}
  {/each}
</div>
<div class="row spread">
  <small class="advice">
    Publish these at the domain’s DNS host. Add a DMARC record only if neither this domain nor a parent domain has one,
    because it would replace that policy. The domain of the email provider’s own sender also needs an SPF record that
    includes the relay.
    {#if !records.some(({ purpose }) => purpose === "dkim")}
      A DKIM record is shown only if Belfry has a key for the domain and an SMTP provider.
    {/if}
  </small>
  <Button size="sm" aria-label="Check again: {entry.name}" onclick={() => runCheck(beginCheck())}>Check again</Button>
</div>

<style>
  [role="status"] {
    --gap: 6px;
    font-size: var(--text-sm);
    overflow-wrap: anywhere;
  }
  p small {
    display: block;
  }
  .advice {
    flex: 1 1 260px;
  }
</style>
