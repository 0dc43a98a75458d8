<!-- The results of a search. The text is kept in memory, because it may be an address. -->
<script lang="ts">
  import Search from "@lucide/svelte/icons/search";
  import SearchX from "@lucide/svelte/icons/search-x";
  import SuppressionTable from "../recipients/SuppressionTable.svelte";
  import LogTable from "../settings/LogTable.svelte";
  import { link, router } from "../shell/router.svelte";
  import { search } from "../shell/search.svelte";
  import { can } from "../shell/session.svelte";
  import Button from "../ui/Button.svelte";
  import Card from "../ui/Card.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import DeadEventsFound from "./dead-letters/DeadEventsFound.svelte";
  import { searchFor } from "./find";
  import NotificationPanel from "./NotificationPanel.svelte";
  import NotificationTable from "./NotificationTable.svelte";
  import PeopleFound from "./PeopleFound.svelte";
  import SearchForm from "./SearchForm.svelte";

  /** Without results, the search field gets the focus. It stays wherever the user has put it meanwhile. */
  function focusFirstResult(marker: HTMLElement) {
    const main = marker.closest("main");
    if (document.activeElement !== main && main?.contains(document.activeElement)) return;
    (main?.querySelector<HTMLElement>("tbody a") ?? main?.querySelector("input"))?.focus();
  }
</script>

<PageHeader />

<div class="row">
  <SearchForm text={search.text} />
  <Button href={link("activity")}>Show all notifications</Button>
</div>

{#if !can("help")}
  <EmptyState icon={Search} title="Your role can search by id only">
    Paste the id of a notification, a delivery, a trigger or a run.
  </EmptyState>
{:else if !search.text}
  <EmptyState icon={Search} title="Find a person or a notification">
    Enter a name, a whole address, a recipient, a reference, a group, an Idempotency-Key, or the id of a notification, a
    trigger, a run, an event, a trace or a provider's message.
  </EmptyState>
{:else}
  {#key search.text}
    <Load from={() => searchFor(search.text)}>
      {#snippet children({ rows, hasMore, similar, people, suppressions, deadEvents })}
        {const hasPeople = $derived(people.rows.length + people.withRuns.length > 0)}
        <span hidden {@attach focusFirstResult}></span>
        {#if suppressions.length}
          <Card plain title="This address is suppressed"><SuppressionTable rows={suppressions} /></Card>
        {/if}
        {#if deadEvents.data.length || deadEvents.next_cursor}<DeadEventsFound
            eventId={search.text}
            firstPage={deadEvents}
          />{/if}
        {#if !rows.length}<PeopleFound {people} />{/if}
        <NotificationTable {rows} label="Search results">
          {#snippet empty()}
            {#if hasPeople}<EmptyState compact title="No notifications match “{search.text}”">
                Open a person to see all of theirs.
              </EmptyState>{:else if deadEvents.data.length}<EmptyState
                compact
                title="No notifications match “{search.text}”"
              />{:else}
              <EmptyState
                icon={similar ? undefined : SearchX}
                compact={!!similar}
                title="No results for “{search.text}”"
              >
                Nothing in {router.owner} matches. It may belong to another tenant or environment, or be older than records
                are kept. If it came in an event, search for the event's id, or see
                <a href={link("queues")}>Event queues</a>.
                {#if !can("operate")}Your role finds an address or a phone number only if you enter all of it.{/if}
              </EmptyState>{/if}
          {/snippet}
        </NotificationTable>
        {#if hasMore}<small>These are the newest matches. <code>belfry find</code> lists all of them.</small>{/if}
        <!-- Below the notifications, so that the first row is the latest message. -->
        {#if rows.length}<PeopleFound {people} />{/if}
        {#if similar}
          <Card plain title="Results for a similar spelling">
            <NotificationTable rows={similar} label="Similar results" />
          </Card>
        {/if}
        {#if !rows.length && !hasPeople && !deadEvents.data.length}
          <Card
            plain
            title="Rejected requests with this idempotency key or reference"
            hint="A rejected request creates no notification. Those of all tenants are kept for 3 days."
          >
            <LogTable log="refused" find={search.text.slice(0, 255)} empty="None was found" />
            <a href={link("activity", "refused")}>Show all rejected requests</a>
          </Card>
        {/if}
      {/snippet}
    </Load>
  {/key}
{/if}
<NotificationPanel />
