<script lang="ts">
  import Webhook from "@lucide/svelte/icons/webhook";
  import { pagesOf, post } from "../api/client";
  import type { Schemas } from "../api/schema";
  import { link, router } from "../shell/router.svelte";
  import ActionButton from "../ui/ActionButton.svelte";
  import Badge from "../ui/Badge.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import { humanize } from "../ui/format";
  import PagedTable from "../ui/PagedTable.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Time from "../ui/Time.svelte";
  import { ACTIONS_COLUMN } from "../ui/types";

  type Endpoint = Schemas["Endpoint"];
</script>

<PageHeader description="The endpoints that {router.owner} sends webhooks to." />
<PagedTable
  label="Webhook endpoints"
  load={pagesOf<Endpoint>("/v1/endpoints")}
  columns={["Endpoint", "Status", "Failing since", ACTIONS_COLUMN]}
  key={({ id }) => id}
>
  {#snippet row({ id, address, failing_since, disabled })}
    <td><b>{id}</b><small>{address}</small></td>
    <td>
      {#if disabled}<Badge tone="danger">Disabled: {humanize(disabled)}</Badge>
      {:else if failing_since}<Badge tone="warning">Failing</Badge>
      {:else}<Badge tone="success">Active</Badge>{/if}
    </td>
    <td><Time at={failing_since} /></td>
    <td>
      {#if disabled}
        <ActionButton
          size="sm"
          label="Enable"
          title="Enable {id}"
          description="It receives new webhooks again. Those that it missed stay in the dead letters."
          run={post(`/v1/endpoints/${encodeURIComponent(id)}/enable`)}
        />
      {/if}
    </td>
  {/snippet}
  {#snippet empty()}
    <EmptyState icon={Webhook} title="No webhook endpoints">
      Register one through <code>/v1/endpoints</code>. For status webhooks, see
      <a href={link("queues")}>Event queues</a>.
    </EmptyState>
  {/snippet}
</PagedTable>
