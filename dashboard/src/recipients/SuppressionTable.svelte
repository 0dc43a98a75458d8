<!-- The given suppressions, or without `rows` all of them, page by page. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { get, request, type Page } from "../api/client";
  import { findNames } from "../api/notifications";
  import type { Suppression } from "../api/recipients";
  import { link } from "../shell/router.svelte";
  import ActionButton from "../ui/ActionButton.svelte";
  import Badge from "../ui/Badge.svelte";
  import ChannelIcon from "../ui/ChannelIcon.svelte";
  import PagedTable from "../ui/PagedTable.svelte";
  import { Resource } from "../ui/resource.svelte";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";
  import { ACTIONS_COLUMN, type Column } from "../ui/types";
  import { suppressionLabel } from "./labels";

  let { rows, empty }: { rows?: Suppression[]; empty?: string | Snippet } = $props();

  const columns: (string | Column)[] = [
    "Address",
    { label: "Reason", phone: "full" },
    "Workspace",
    "Since",
    "Ends",
    ACTIONS_COLUMN,
  ];

  let pageRows = $state.raw<Suppression[]>([]);
  const names = new Resource(() => findNames((rows ?? pageRows).map(({ origin }) => origin)));

  async function load(cursor?: string) {
    const page = await get<Page<Suppression>>("/v1/suppressions", { cursor });
    pageRows = page.data;
    return page;
  }
</script>

{#snippet row({ id, channel, address, kind, category, brand, except, note, origin, since, until }: Suppression)}
  <td><div class="row"><ChannelIcon {channel} />{address}</div></td>
  <td>
    <div class="row">
      <Badge tone={kind === "hard_bounce" || kind === "complaint" ? "danger" : "neutral"}>
        {suppressionLabel(kind)}{category ? `: ${category}` : ""}
      </Badge>
      <span class="wraps">{note}</span>
    </div>
    {#each except ?? [] as { category, brand }, index (index)}<small>
        Except {category}{brand ? ` in ${brand}` : ""}
      </small>{/each}
    <small>
      {#if origin.startsWith("dlv_")}<a href={link("notification", origin)}>Caused by this message</a>
      {:else}Added by {names.value?.get(origin) ?? origin}{/if}
    </small>
  </td>
  <td class={{ muted: !brand }}>{brand ?? "All"}</td>
  <td class="muted"><Time at={since} /></td>
  <td class="muted">
    {#if until}<Time at={until} />{:else}Never{/if}
  </td>
  <td>
    <ActionButton
      label="Remove"
      title="Remove this suppression?"
      permission="help"
      size="sm"
      description="Messages are sent to {address} again. Remove a STOP, a complaint or an unsubscribe only if the person has asked for it."
      run={async (confirmation) => {
        await request("DELETE", `/v1/suppressions/${id}`, confirmation);
        return `Messages are sent to ${address} again. To resend one that was suppressed, open it and choose “Send again”.`;
      }}
    />
  </td>
{/snippet}

{#if rows}<Table label="Suppressions" {columns} {rows} {row} {empty} />
{:else}<PagedTable label="Suppressions" {load} {columns} {row} {empty} />{/if}
