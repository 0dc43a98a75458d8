<!-- A table of recipients, each of which opens their page. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import type { RecipientRow } from "../api/recipients";
  import Avatar from "../ui/Avatar.svelte";
  import Badge from "../ui/Badge.svelte";
  import Table from "../ui/Table.svelte";
  import { recipientHref } from "./handles";

  let { rows, empty }: { rows: RecipientRow[]; empty?: string | Snippet } = $props();
</script>

<Table
  label="Recipients"
  {rows}
  {empty}
  clickable
  key={({ id }) => id}
  columns={[
    "Recipient",
    "Email",
    "Phone",
    { label: "Locale", phone: "hidden" },
    { label: "Time zone", phone: "hidden" },
  ]}
>
  {#snippet row({ id, link, muted, stored, name, email, phone, locale, time_zone })}
    <td>
      <div class="person">
        <Avatar name={name ?? email ?? id} />
        <div>
          <a href={recipientHref({ id, link })}>{name ?? id}</a>
          {#if muted}<Badge tone="warning">Muted</Badge>{/if}
          {#if name || !stored}<small>{stored ? id : "No stored profile"}</small>{/if}
        </div>
      </div>
    </td>
    <td>{email ?? "–"}</td>
    <td class="nowrap">{phone ?? "–"}</td>
    <td class="muted">{locale ?? "–"}</td>
    <td class="muted">{time_zone ?? "–"}</td>
  {/snippet}
</Table>

<style>
  .person {
    display: flex;
    align-items: center;
    gap: 10px;
    overflow-wrap: anywhere;
  }
  a {
    font-weight: 500;
  }
</style>
