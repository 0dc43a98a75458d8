<script lang="ts">
  import Ban from "@lucide/svelte/icons/ban";
  import KeyRound from "@lucide/svelte/icons/key-round";
  import Plus from "@lucide/svelte/icons/plus";
  import RefreshCw from "@lucide/svelte/icons/refresh-cw";
  import { onDestroy } from "svelte";
  import { pagesOf } from "../api/client";
  import CallExample from "../calls/CallExample.svelte";
  import { keyExample, restrictedKeyExample } from "../calls/examples";
  import { formatHash } from "../shell/location";
  import { session } from "../shell/session.svelte";
  import Badge from "../ui/Badge.svelte";
  import Button from "../ui/Button.svelte";
  import Callout from "../ui/Callout.svelte";
  import Card from "../ui/Card.svelte";
  import CopyId from "../ui/CopyId.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import { capitalize, toMillis } from "../ui/format";
  import Menu from "../ui/Menu.svelte";
  import PagedTable from "../ui/PagedTable.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Time from "../ui/Time.svelte";
  import { ACTIONS_COLUMN } from "../ui/types";
  import { createdKey, type ApiKey, type KeyLimits } from "./created-key.svelte";
  import { createApiKey, revokeApiKey, rollApiKey } from "./key-actions";

  const EXPIRY_NOTICE_MS = 14 * 86_400_000;

  function describeLimits({ classes, templates }: KeyLimits): string {
    const lists = [classes && `classes ${classes.join(", ")}`, templates && `templates ${templates.join(", ")}`];
    return classes || templates ? `Only ${lists.filter(Boolean).join("; ")}` : "Restricted";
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
  {const { permissions, only } = $derived(createdKey.value)}
  {const userName = $derived(session.user?.name ?? "")}
  {const example = $derived(
    only ? restrictedKeyExample(permissions, only, userName) : keyExample(permissions, userName),
  )}
  {#if example}<Card title="Make a first call with it"><CallExample {example} newKey={createdKey.value} /></Card>{/if}
{/if}
<PagedTable
  label="API keys"
  load={pagesOf<ApiKey>("/v1/keys", { limit: 100 })}
  columns={["Name", "Tenant", "Permissions", "Status", "Created", "Last used", "Traffic", ACTIONS_COLUMN]}
  key={({ id }) => id}
>
  {#snippet row({ id, name, tenant, environment, can, only, created_at, expires_at, last_used_at, revoked_at })}
    {const millisLeft = $derived(expires_at ? toMillis(expires_at) - Date.now() : Infinity)}
    <td><b>{name || "Unnamed"}</b><small><code>{id}</code></small></td>
    <td>{tenant}/{environment}</td>
    <td>
      {capitalize(can.join(", "))}{#if only}<small>{describeLimits(only)}</small>{/if}
    </td>
    <td>
      {#if revoked_at}<Badge>Revoked</Badge>{:else if millisLeft <= 0}<Badge>Expired</Badge>{:else}
        <Badge tone={millisLeft < EXPIRY_NOTICE_MS ? "warning" : "success"}>Active</Badge>
        {#if expires_at}<small>Expires <Time at={expires_at} /></small>{/if}
      {/if}
    </td>
    <td><Time at={created_at} /></td>
    <td><Time at={last_used_at} /></td>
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
          !revoked_at && { label: "Roll", icon: RefreshCw, onselect: () => rollApiKey(id, name || id) },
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
