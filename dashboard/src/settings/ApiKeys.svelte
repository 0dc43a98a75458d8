<script lang="ts">
  import Ban from "@lucide/svelte/icons/ban";
  import KeyRound from "@lucide/svelte/icons/key-round";
  import Plus from "@lucide/svelte/icons/plus";
  import { onDestroy } from "svelte";
  import { pagesOf } from "../api/client";
  import CallExample from "../calls/CallExample.svelte";
  import { keyExample } from "../calls/examples";
  import { formatHash } from "../shell/location";
  import { session } from "../shell/session.svelte";
  import Badge from "../ui/Badge.svelte";
  import Button from "../ui/Button.svelte";
  import Callout from "../ui/Callout.svelte";
  import Card from "../ui/Card.svelte";
  import CopyId from "../ui/CopyId.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import { capitalize } from "../ui/format";
  import Menu from "../ui/Menu.svelte";
  import PagedTable from "../ui/PagedTable.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Time from "../ui/Time.svelte";
  import { ACTIONS_COLUMN } from "../ui/types";
  import { createApiKey, revokeApiKey } from "./actions";
  import { createdKey } from "./created-key.svelte";

  interface ApiKey {
    id: string;
    name?: string;
    tenant: string;
    environment: string;
    can: string[];
    created_at: string;
    revoked_at?: string;
  }

  const forgetSecret = () => (createdKey.value = undefined);
  onDestroy(forgetSecret);
</script>

<PageHeader description="Keys let applications call the API. Each belongs to one tenant and environment.">
  {#snippet actions()}<Button variant="primary" icon={Plus} onclick={createApiKey}>Create API key</Button>{/snippet}
</PageHeader>
{#if createdKey.value}
  <Callout tone="success" title="Copy the new key now. It will not be shown again." alert>
    <CopyId value={createdKey.value.secret} label="the new key" />
    {#snippet actions()}<Button size="sm" onclick={forgetSecret}>Done</Button>{/snippet}
  </Callout>
  <Card title="Make a first call with it">
    <CallExample
      example={keyExample(createdKey.value.permissions, session.user?.name ?? "")}
      newKey={createdKey.value}
    />
  </Card>
{/if}
<PagedTable
  label="API keys"
  load={pagesOf<ApiKey>("/v1/keys", { limit: 100 })}
  columns={["Name", "Tenant", "Permissions", "Status", "Created", "Traffic", ACTIONS_COLUMN]}
  key={({ id }) => id}
>
  {#snippet row({ id, name, tenant, environment, can, created_at, revoked_at })}
    <td><b>{name || "Unnamed"}</b><small><code>{id}</code></small></td>
    <td>{tenant}/{environment}</td>
    <td>{capitalize(can.join(", "))}</td>
    <td>
      {#if revoked_at}<Badge>Revoked</Badge>{:else}<Badge tone="success">Active</Badge>{/if}
    </td>
    <td><Time at={created_at} /></td>
    <td>
      <a
        href={formatHash(`${tenant}/${environment}`, ["activity"], { asked_by: id })}
        aria-label="View the traffic of {name || id}"
      >
        View
      </a>
    </td>
    <td>
      <Menu
        label="Actions for {name || id}"
        items={[
          !revoked_at && { label: "Revoke", icon: Ban, danger: true, onselect: () => revokeApiKey(id, name || id) },
        ]}
      />
    </td>
  {/snippet}
  {#snippet empty()}
    <EmptyState icon={KeyRound} title="No API keys yet">
      Create one for each application that sends notifications.
    </EmptyState>
  {/snippet}
</PagedTable>
