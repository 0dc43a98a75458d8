<script lang="ts">
  import Pencil from "@lucide/svelte/icons/pencil";
  import Plus from "@lucide/svelte/icons/plus";
  import UserMinus from "@lucide/svelte/icons/user-minus";
  import { get } from "../api/client";
  import { session } from "../shell/session.svelte";
  import Badge from "../ui/Badge.svelte";
  import Button from "../ui/Button.svelte";
  import { capitalize } from "../ui/format";
  import Load from "../ui/Load.svelte";
  import Menu from "../ui/Menu.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Table from "../ui/Table.svelte";
  import { ACTIONS_COLUMN } from "../ui/types";
  import { addUser, editUser, removeUser, ROLE_DESCRIPTIONS, type UserSummary } from "./actions";
</script>

<PageHeader description="Everyone who can sign in to this dashboard. Users see all tenants.">
  {#snippet actions()}<Button variant="primary" icon={Plus} onclick={addUser}>Add user</Button>{/snippet}
</PageHeader>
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
        <td>{capitalize(user.role)}<small>{ROLE_DESCRIPTIONS[user.role]}</small></td>
        <td>
          {#if user.has_password}Password{:else}Single sign-on<small>The identity provider sets the role.</small>{/if}
        </td>
        <td>
          <Menu
            label="Actions for {name}"
            items={[
              user.has_password && { label: "Edit", icon: Pencil, onselect: () => editUser(name, user) },
              { label: "Remove", icon: UserMinus, danger: true, onselect: () => removeUser(name, user) },
            ]}
          />
        </td>
      {/snippet}
    </Table>
  {/snippet}
</Load>
