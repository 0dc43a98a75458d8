<script lang="ts">
  import Megaphone from "@lucide/svelte/icons/megaphone";
  import Plus from "@lucide/svelte/icons/plus";
  import { listBroadcasts } from "../api/broadcasts";
  import { link } from "../shell/router.svelte";
  import Badge from "../ui/Badge.svelte";
  import Button from "../ui/Button.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import { formatNumber, plural, toMillis } from "../ui/format";
  import Load from "../ui/Load.svelte";
  import Menu from "../ui/Menu.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Progress from "../ui/Progress.svelte";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";
  import { ACTIONS_COLUMN } from "../ui/types";
  import { formatSendTime, isDraft, statusOf, totalRows } from "./labels";
  import { actionsOf } from "./menu";
  import RateSummary from "./RateSummary.svelte";

  /** Each costs a request. */
  const MAX_WITH_RATES = 20;

  const load = async () => (await listBroadcasts()).sort((a, b) => toMillis(b.created_at) - toMillis(a.created_at));
</script>

{#snippet create()}
  <Button permission="broadcast" variant="primary" icon={Plus} href={link("new-broadcast")}>New broadcast</Button>
{/snippet}

<PageHeader actions={create} />
<Load from={load} every={3}>
  {#snippet children(broadcasts)}
    <Table
      label="Broadcasts"
      columns={["Name", "Status", { label: "Progress", width: "30%" }, "Send time", "Created", ACTIONS_COLUMN]}
      rows={broadcasts}
      key={({ id }) => id}
      clickable
    >
      {#snippet row(broadcast)}
        {const { id, name, progress } = $derived(broadcast)}
        {const { label, tone } = $derived(statusOf(broadcast))}
        {const total = $derived(totalRows(broadcast))}
        <td class="wraps"><a href={link("broadcast", id)}>{name}</a><small>{broadcast.class}</small></td>
        <td><Badge {tone}>{label}</Badge></td>
        <td>
          {#if isDraft(broadcast)}
            <span class="muted">{total ? plural(total, "row") : "No audience yet"}</span>
          {:else if broadcast.state === "aborted" && total}
            <span class="muted">Stopped after {plural(progress.walked, "row")}</span>
          {:else if broadcast.state === "done" && progress.accepted && broadcasts.indexOf(broadcast) < MAX_WITH_RATES}
            <RateSummary {id} rows={total} />
          {:else if total}
            <div class="stack" style:--gap="4px" style:max-width="220px">
              <span>
                {formatNumber(progress.walked)} of {formatNumber(total)}
                {#if progress.refused}<span class="muted">· {formatNumber(progress.refused)} rejected</span>{/if}
              </span>
              <Progress label="Progress of {name}" value={progress.walked} max={total} {tone} />
            </div>
          {:else}<span class="muted">Nothing sent</span>{/if}
        </td>
        <td>
          {#if broadcast.local_time}{broadcast.local_time.at.slice(0, 16).replace("T", " ")}<small>Local time</small>
          {:else if broadcast.starts_at}{formatSendTime(broadcast.starts_at)}
          {:else}<span class="muted">When started</span>{/if}
        </td>
        <td><Time at={broadcast.created_at} /></td>
        <td>
          <Menu label="Actions for {name}" items={actionsOf(broadcast)} />
        </td>
      {/snippet}
      {#snippet empty()}
        <EmptyState icon={Megaphone} title="No broadcasts yet">
          A broadcast sends one message to a topic's subscribers or to everyone in a file.
        </EmptyState>
      {/snippet}
    </Table>
  {/snippet}
</Load>
