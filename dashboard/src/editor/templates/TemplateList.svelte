<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import { get, type Page } from "../../api/client";
  import { hasDraft, type TemplateSummary } from "../../api/templates";
  import PromoteButton from "../../promote/PromoteButton.svelte";
  import { link } from "../../shell/router.svelte";
  import ActorName from "../../ui/ActorName.svelte";
  import Badge from "../../ui/Badge.svelte";
  import Button from "../../ui/Button.svelte";
  import { capitalize } from "../../ui/format";
  import PagedTable from "../../ui/PagedTable.svelte";
  import PageHeader from "../../ui/PageHeader.svelte";
  import Time from "../../ui/Time.svelte";
  import { tabsOf } from "../preview/messages";
  import { createTemplate } from "./create";
  import { describeOrigin } from "./labels";

  /** Within a page, the latest change is first. Templates that come from files have no time, and are last. */
  async function load(cursor?: string) {
    const page = await get<Page<TemplateSummary>>("/v1/templates", { cursor });
    const rows = await Promise.all(page.data.map(async (row) => ({ ...row, hasDraft: await hasDraft(row) })));
    return { ...page, data: rows.toSorted((a, b) => (b.updated_at ?? "").localeCompare(a.updated_at ?? "")) };
  }
</script>

<PageHeader>
  {#snippet actions()}
    <PromoteButton />
    <Button permission="edit" variant="primary" icon={Plus} onclick={() => createTemplate()}>New template</Button>
  {/snippet}
</PageHeader>
<PagedTable
  label="Templates"
  {load}
  columns={[
    "Template",
    { label: "Channels", phone: "inline" },
    { label: "Status", phone: "inline" },
    { label: "Last saved", phone: "hidden" },
  ]}
  empty="No templates yet"
  clickable
>
  {#snippet row(template)}
    <td><a href={link("editor", template.name)}>{template.name}</a><small>{template.description}</small></td>
    <td class="nowrap">{tabsOf(template.channels).join(", ")}</td>
    <td>
      {#if template.live}<Badge tone="success">Published</Badge>
      {:else if template.origin}<Badge dot={false}>{capitalize(describeOrigin(template.origin))}</Badge>
      {:else}<Badge tone="info">Not published</Badge>{/if}
      {#if template.origin && template.hasDraft}<small>Has a newer draft</small>{/if}
    </td>
    <td>
      <Time at={template.updated_at} />{#if template.updated_by}<small>
          <ActorName id={template.updated_by} />
        </small>{/if}
    </td>
  {/snippet}
</PagedTable>
