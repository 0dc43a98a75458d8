<!-- All topics, or with the query `topic` the subscribers of one. A topic's name cannot be a segment of the path. -->
<script lang="ts">
  import Radio from "@lucide/svelte/icons/radio";
  import { pagesOf } from "../api/client";
  import type { Topic } from "../api/topics";
  import { link, router, withQuery } from "../shell/router.svelte";
  import { can, missingRole } from "../shell/session.svelte";
  import Button from "../ui/Button.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import { formatNumber } from "../ui/format";
  import PagedTable from "../ui/PagedTable.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Subscribers from "./Subscribers.svelte";

  const { topic } = $derived(router.query);
</script>

{#if topic && can("help")}
  <PageHeader title="Subscribers of {topic}" back={{ label: "Topics", href: link("topics") }} />
  {#key topic}<Subscribers {topic} />{/key}
{:else}
  <PageHeader description="Lists of recipients that a notification, a workflow or a broadcast can go to.">
    {#snippet actions()}<Button permission="operate" href={link("import-recipients")}>
        Import recipients
      </Button>{/snippet}
  </PageHeader>
  <PagedTable
    label="Topics"
    load={pagesOf<Topic>("/v1/topics")}
    columns={["Topic", "Workspace", { label: "Subscribers", align: "end" }]}
    key={({ name }: Topic) => name}
    clickable={can("help")}
  >
    {#snippet row({ name, title, brand, subscribers }: Topic)}
      <td>
        {#if can("help")}<a href={withQuery({ topic: name })}>{title ?? name}</a>{:else}{title ?? name}{/if}
        {#if title}<small>{name}</small>{/if}
      </td>
      <td class={{ muted: !brand }}>{brand ?? "All"}</td>
      <td>{formatNumber(subscribers)}</td>
    {/snippet}
    {#snippet empty()}
      <EmptyState icon={Radio} title="No topics yet">
        A topic exists once it has a subscriber. Your application adds them with the API, and
        <code>belfry topics import</code> adds them from a file.
      </EmptyState>
    {/snippet}
  </PagedTable>
  {#if !can("help")}<small>The {missingRole("help")} role can see who subscribes.</small>{/if}
{/if}
