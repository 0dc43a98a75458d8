<!-- The recipients that match `query`. Wrap it in `{#key query}`. -->
<script lang="ts">
  import SearchX from "@lucide/svelte/icons/search-x";
  import Users from "@lucide/svelte/icons/users";
  import { firstWithRows } from "../api/paging";
  import { listRecipients, type RecipientRow } from "../api/recipients";
  import { can } from "../shell/session.svelte";
  import Button from "../ui/Button.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import { Resource } from "../ui/resource.svelte";
  import Skeleton from "../ui/Skeleton.svelte";
  import { recipientHref } from "./handles";
  import RecipientRows from "./RecipientRows.svelte";

  let { query }: { query: string } = $props();

  /** One request scans 2,048 recipients. */
  const MAX_REQUESTS_PER_LOAD = 10;

  const reveal = can("operate");
  let cursor = $state<string>();
  /** The rows of the pages before `cursor`. */
  let earlier = $state.raw<RecipientRow[]>([]);

  const page = new Resource(() =>
    firstWithRows((cursor) => listRecipients({ query, cursor, reveal }), cursor, MAX_REQUESTS_PER_LOAD),
  );
  // An exact match is first, and appears again when the scan reaches it.
  const rows = $derived([...new Map([...earlier, ...(page.value?.data ?? [])].map((row) => [row.id, row])).values()]);
  const next = $derived(page.value?.next_cursor ?? undefined);
</script>

{#if page.error}<ErrorState message={page.error.message} onretry={page.reload} />{/if}
{#if page.hasLoaded}
  <RecipientRows {rows}>
    {#snippet empty()}
      {#if query}
        <EmptyState icon={SearchX} title={next ? "No matches so far" : `No recipient matches “${query}”`}>
          {#if !reveal}Your role finds an address or a phone number only if you enter all of it.{/if}
          Someone who is not stored can still have preferences, topics or workflow runs under this id.
          {#snippet actions()}<Button href={recipientHref({ id: query })}>Open as a recipient id</Button>{/snippet}
        </EmptyState>
      {:else}
        <EmptyState icon={Users} title="No stored recipients">
          Add or import them here, store one with <code>{"PUT /v1/recipients/{id}"}</code>, or search for an id or an
          address that a notification was sent to.
        </EmptyState>
      {/if}
    {/snippet}
  </RecipientRows>
  <div class="row end">
    {#if next}
      <Button size="sm" busy={next === cursor && !page.error} onclick={() => ([earlier, cursor] = [rows, next])}>
        {query ? "Search further" : "Load more"}
      </Button>
    {/if}
  </div>
{:else if !page.error}<Skeleton lines={6} />{/if}
