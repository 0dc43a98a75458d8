<!-- How much of each cap a person has used, found through their notifications. -->
<script lang="ts">
  import { request, type Page } from "../api/client";
  import type { Notification } from "../api/notifications";
  import ActionButton from "../ui/ActionButton.svelte";
  import Badge from "../ui/Badge.svelte";
  import Card from "../ui/Card.svelte";
  import Load from "../ui/Load.svelte";
  import Progress from "../ui/Progress.svelte";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";
  import { ACTIONS_COLUMN } from "../ui/types";

  interface Usage {
    cap: string;
    /** Whom or what the cap counts for. */
    of: string;
    limit: number;
    window: string;
    /** What happens to a message while the cap is full. */
    then: string;
    places: number;
    /** When a full cap has room again. */
    opens: number | null;
    delivery: string;
  }

  /** `address` is needed for caps on a number prefix, because a code's own number is not stored for long. */
  let { rows, address }: { rows: Notification[]; address?: string } = $props();

  const MAX_DELIVERIES = 20;

  /** Deliveries of the same kind come under the same caps, so one of each is enough. */
  function load() {
    const byKind = new Map(
      rows.flatMap(({ class: className, template, scope, deliveries }) =>
        deliveries.map(({ id, channel, address }) => [[className, template?.name, scope, channel, address].join(), id]),
      ),
    );
    const body = { deliveries: [...byKind.values()].slice(0, MAX_DELIVERIES), address };
    return request<Page<Usage>>("POST", "/admin/api/caps", { body });
  }
</script>

<Card plain title="Caps">
  <Load from={load}>
    {#snippet children({ data })}
      <Table
        label="Cap usage"
        columns={["Cap", "Used", "Status", ACTIONS_COLUMN]}
        rows={data.filter(({ places }) => places)}
        empty="No cap has counted a message to them"
      >
        {#snippet row({ cap, of, limit, window, then, places, opens, delivery })}
          <td>{cap}<small>For {of}</small></td>
          <td>
            <div class="stack" style:--gap="4px">
              <span>{places} of {limit} in {window}</span>
              <Progress label="Use of {cap}" value={places} max={limit} tone={opens ? "warning" : "info"} />
            </div>
          </td>
          <td>
            {#if opens}<Badge tone="warning">Full</Badge><small>Until <Time at={opens} exact /></small>
            {:else}<Badge tone="success">Has room</Badge>{/if}
          </td>
          <td>
            {#if opens}
              <ActionButton
                label="Lift once"
                permission="help"
                size="sm"
                description="One more message can go to {of}. {then === 'defer'
                  ? 'A message that is waiting for this cap is sent within five minutes.'
                  : 'A message that this cap suppressed must be requested again.'}"
                run={(confirmation) =>
                  request("POST", "/admin/api/caps/lift", {
                    ...confirmation,
                    body: { name: cap, deliveries: [delivery], address },
                  })}
              />
            {/if}
          </td>
        {/snippet}
      </Table>
    {/snippet}
  </Load>
</Card>
