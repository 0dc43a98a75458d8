<!-- The retrying or stuck deliveries of one lane, in the order in which they are due. -->
<script lang="ts">
  import { pagesOf } from "../api/client";
  import type { Notification } from "../api/notifications";
  import { firstWithRows } from "../api/paging";
  import { formatHash } from "../shell/location";
  import ChannelIcon from "../ui/ChannelIcon.svelte";
  import Load from "../ui/Load.svelte";
  import Pager from "../ui/Pager.svelte";
  import StatusBadge from "../ui/StatusBadge.svelte";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";
  import { contextLabel, reasonLabel, subjectLabel } from "./labels";

  /** `of` has only the delivery that is due. */
  interface DueRow {
    owner: string;
    due: number;
    of: Notification;
  }

  let { view, lane }: { view: "retrying" | "stuck"; lane: string } = $props();
  let cursors = $state<string[]>([]);
</script>

<Load from={() => firstWithRows(pagesOf<DueRow>(`/admin/api/due/${view}`, { lane }), cursors.at(-1))} every={10}>
  {#snippet children({ data, next_cursor, crowded })}
    <Table
      label="Deliveries of {lane}"
      clickable
      rows={data}
      columns={[
        "Recipient",
        { label: "Message", phone: "full" },
        { label: "Status", phone: "full" },
        { label: view === "stuck" ? "Due" : "Next check", align: "end" },
      ]}
      empty={next_cursor ? "This page has only scheduled deliveries" : `Nothing is ${view} in this lane`}
    >
      {#snippet row({ owner, due, of: notification })}
        {const [delivery] = $derived(notification.deliveries)}
        <td>
          <div class="row">
            <ChannelIcon channel={delivery?.channel ?? ""} />
            <a href={formatHash(owner, ["notification", notification.id])}>{delivery?.address}</a>
          </div>
          <small>{owner}</small>
        </td>
        <td>{subjectLabel(notification)}<small>{contextLabel(notification)}</small></td>
        <td>
          <StatusBadge state={delivery?.state ?? notification.state} /><small>
            {delivery && reasonLabel(delivery)}
          </small>
        </td>
        <td class="muted"><Time at={due} /></td>
      {/snippet}
    </Table>
    {#if next_cursor}
      <small>
        The next page starts after <Time at={Number(next_cursor)} exact />.
        {#if crowded}More deliveries are due at exactly that time, and are skipped.{/if}
      </small>
    {/if}
    <Pager bind:cursors next={next_cursor} />
  {/snippet}
</Load>
