<script lang="ts">
  import Link from "@lucide/svelte/icons/link";
  import Pencil from "@lucide/svelte/icons/pencil";
  import UserMinus from "@lucide/svelte/icons/user-minus";
  import UserPlus from "@lucide/svelte/icons/user-plus";
  import { onDestroy } from "svelte";
  import { get } from "../api/client";
  import { roleLabel, session } from "../shell/session.svelte";
  import Badge from "../ui/Badge.svelte";
  import Button from "../ui/Button.svelte";
  import Callout from "../ui/Callout.svelte";
  import CopyId from "../ui/CopyId.svelte";
  import Load from "../ui/Load.svelte";
  import Menu from "../ui/Menu.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";
  import { ACTIONS_COLUMN } from "../ui/types";
  import {
    addUser,
    editUser,
    inviteUser,
    removeUser,
    revokeInvitation,
    ROLE_DESCRIPTIONS,
    type UserSummary,
  } from "./actions";
  import { createdInvitation } from "./created-invitation.svelte";
  import SupportAccess from "./SupportAccess.svelte";

  const forgetLink = () => (createdInvitation.value = undefined);
  onDestroy(forgetLink);
</script>

<PageHeader description="Everyone who can sign in to this dashboard. Users see all tenants.">
  {#snippet actions()}
    <Button onclick={addUser}>Add user</Button>
    <Button variant="primary" icon={UserPlus} onclick={() => inviteUser()}>Invite user</Button>
  {/snippet}
</PageHeader>
{#if createdInvitation.value}
  <Callout tone="success" title="Send this link to {createdInvitation.value.name}. It will not be shown again." alert>
    <CopyId value={createdInvitation.value.url} label="the invitation link" />
    <p>It works once, for 7 days, and for whoever has it.</p>
    {#snippet actions()}<Button size="sm" onclick={forgetLink}>Done</Button>{/snippet}
  </Callout>
{/if}
<Load from={() => get<Record<string, UserSummary>>("/admin/api/users")}>
  {#snippet children(users)}
    <Table
      label="Users"
      columns={["Name", { label: "Role", phone: "full" }, "Sign-in", ACTIONS_COLUMN]}
      rows={Object.entries(users)}
      key={([name]) => name}
    >
      {#snippet row([name, user])}
        <td>
          <b>{name}</b>
          {#if name === session.user?.name}<Badge dot={false}>You</Badge>{/if}
        </td>
        <td>{roleLabel(user.role)}<small>{ROLE_DESCRIPTIONS[user.role]}</small></td>
        <td>
          {#if user.invited_until}
            {const isValid = $derived(user.invited_until > Date.now())}
            <Badge tone={isValid ? "info" : "warning"}>Invited</Badge>
            <small>The link {isValid ? "expires" : "expired"} <Time at={user.invited_until} /></small>
          {:else if user.has_password}Password{:else}Single sign-on<small>
              The identity provider sets the role.
            </small>{/if}
        </td>
        <td>
          <Menu
            label="Actions for {name}"
            items={user.invited_until
              ? [
                  { label: "New link", icon: Link, onselect: () => inviteUser({ name, role: user.role }) },
                  { label: "Revoke", icon: UserMinus, danger: true, onselect: () => revokeInvitation(name) },
                ]
              : [
                  user.has_password && { label: "Edit", icon: Pencil, onselect: () => editUser(name, user) },
                  { label: "Remove", icon: UserMinus, danger: true, onselect: () => removeUser(name, user) },
                ]}
          />
        </td>
      {/snippet}
    </Table>
  {/snippet}
</Load>
<SupportAccess />
