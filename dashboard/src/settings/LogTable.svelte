<!-- The audit log, or the log of rejected requests. -->
<script lang="ts">
  import { get, request, type Page } from "../api/client";
  import ActorName from "../ui/ActorName.svelte";
  import Badge from "../ui/Badge.svelte";
  import { formatNumber } from "../ui/format";
  import PagedTable from "../ui/PagedTable.svelte";
  import Sentence from "../ui/Sentence.svelte";
  import Time from "../ui/Time.svelte";
  import AuditAction from "./AuditAction.svelte";

  interface LogEntry {
    at: number;
    who: string;
    what: string;
    why: string;
    /** The response's HTTP status. */
    status?: number;
    /** For rejections: how many requests had this cause, and when the first came. */
    count?: number;
    first_at?: number;
  }

  interface Props {
    log: "audit" | "refused";
    empty: string;
    /** A recipient's id in the audit log, and an idempotency key or a reference among the rejections. */
    find?: string;
  }

  let { log, empty, find }: Props = $props();

  const load = (cursor?: string): Promise<Page<LogEntry>> =>
    find ? request("POST", `/admin/api/${log}`, { body: { find, cursor } }) : get(`/admin/api/${log}`, { cursor });

  const ACTOR_LABELS = new Map([
    ["a stranger", "Not signed in"],
    ["the first link", "Setup link"],
    ["the command line", "Command line"],
    ["a malformed key", "Malformed key"],
  ]);
</script>

<PagedTable
  label={log === "audit" ? "Audit log" : "Rejected requests"}
  {load}
  columns={[
    { label: "Time", width: "1%", phone: "inline" },
    { label: "Actor", phone: "inline" },
    { label: "Action", width: log === "audit" ? "42%" : "20%", phone: "full" },
    "Reason",
    { label: "Status", width: "1%" },
  ]}
  {empty}
>
  {#snippet row({ at, who, what, why, status, count = 1, first_at })}
    <td class="muted">
      <Time {at} exact />{#if count > 1}<small>{formatNumber(count)} times, first <Time at={first_at} /></small>{/if}
    </td>
    <td>
      {#if who.startsWith("key_")}<ActorName id={who} /><small>{who}</small>{:else}{ACTOR_LABELS.get(who) ?? who}{/if}
    </td>
    <td>
      {#if log === "audit"}<AuditAction entry={what} {status} />{:else}<code>{what}</code>{/if}
    </td>
    <td><Sentence text={why || "–"} /></td>
    <td>
      {#if status}<Badge tone={status < 300 ? "success" : "warning"}>{status}</Badge>{:else}–{/if}
    </td>
  {/snippet}
</PagedTable>
