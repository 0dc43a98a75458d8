<!-- The audit log, or the log of rejected requests. -->
<script lang="ts">
  import { pagesOf } from "../api/client";
  import ActorName from "../ui/ActorName.svelte";
  import Badge from "../ui/Badge.svelte";
  import PagedTable from "../ui/PagedTable.svelte";
  import Time from "../ui/Time.svelte";
  import AuditAction from "./AuditAction.svelte";

  interface LogEntry {
    at: number;
    who: string;
    what: string;
    why: string;
    /** The response's HTTP status. */
    status?: number;
  }

  let { log, empty }: { log: "audit" | "refused"; empty: string } = $props();

  const ACTOR_LABELS = new Map([
    ["a stranger", "Not signed in"],
    ["the first link", "Setup link"],
  ]);
</script>

<PagedTable
  label={log === "audit" ? "Audit log" : "Rejected requests"}
  load={pagesOf<LogEntry>(`/admin/api/${log}`)}
  columns={[
    { label: "Time", width: "1%", phone: "inline" },
    { label: "Actor", phone: "inline" },
    { label: "Action", width: log === "audit" ? "42%" : "20%", phone: "full" },
    "Reason",
    { label: "Status", width: "1%" },
  ]}
  {empty}
>
  {#snippet row({ at, who, what, why, status })}
    <td class="muted"><Time {at} exact /></td>
    <td>
      {#if who.startsWith("key_")}<ActorName id={who} /><small>{who}</small>{:else}{ACTOR_LABELS.get(who) ?? who}{/if}
    </td>
    <td>
      {#if log === "audit"}<AuditAction entry={what} {status} />{:else}<code>{what}</code>{/if}
    </td>
    <td>{why || "–"}</td>
    <td>
      {#if status}<Badge tone={status < 300 ? "success" : "warning"}>{status}</Badge>{:else}–{/if}
    </td>
  {/snippet}
</PagedTable>
