<!-- All notifications with filters and a live tail, and the lists of retrying, stuck and rejected ones. -->
<script lang="ts" module>
  import type { FilterValues } from "./filters";

  /** The filters that identify a person, and whose they are. They outlast a change of path, but never enter the URL. */
  let personal = $state.raw<{ viewer: string; values: FilterValues }>();
</script>

<script lang="ts">
  import Inbox from "@lucide/svelte/icons/inbox";
  import SearchX from "@lucide/svelte/icons/search-x";
  import SearchableLog from "../settings/SearchableLog.svelte";
  import { link, linkWithQuery, navigate, router } from "../shell/router.svelte";
  import { session } from "../shell/session.svelte";
  import Button from "../ui/Button.svelte";
  import Callout from "../ui/Callout.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Segmented from "../ui/Segmented.svelte";
  import ActivityFeed from "./ActivityFeed.svelte";
  import DueLanes from "./DueLanes.svelte";
  import FilterBar from "./FilterBar.svelte";
  import { filtersInLink } from "./filters";
  import NotificationPanel from "./NotificationPanel.svelte";
  import SearchForm from "./SearchForm.svelte";

  const VIEWS = [
    { value: "all", label: "All" },
    { value: "retrying", label: "Retrying" },
    { value: "stuck", label: "Stuck" },
    { value: "refused", label: "Rejected" },
  ];

  const view = VIEWS.find(({ value }) => value === router.params[0])?.value ?? "all";
  const viewer = `${session.user?.name} ${router.owner}`;
  let isLive = $state(true);

  // Compared as text, so that opening the side panel does not count as a change of filters.
  const filtersKey = $derived(
    JSON.stringify({
      ...filtersInLink(router.query, router.params[0]),
      ...(personal?.viewer === viewer && personal.values),
    }),
  );
  const filters: FilterValues = $derived(JSON.parse(filtersKey));

  function setFilters({ address, recipient, ...others }: FilterValues) {
    personal = { viewer, values: { address, recipient } };
    navigate(linkWithQuery("activity", others));
  }

  // A link from another screen must show what it says, without a filter that was left here earlier.
  $effect(() => () => {
    if (!location.hash.startsWith(link("activity"))) personal = undefined;
  });
</script>

<PageHeader />

<div class="row">
  <SearchForm />
  <Segmented
    label="View"
    options={VIEWS}
    bind:value={() => view, (view) => navigate(view === "all" ? link("activity") : link("activity", view))}
  />
  {#if view === "all"}
    <Button aria-pressed={isLive} title="Show new notifications as they arrive" onclick={() => (isLive = !isLive)}>
      <i class={{ isLive }}></i>Live
    </Button>
  {/if}
</div>

{#if view === "refused"}
  <small>The last 3 days, in all tenants.</small>
  <SearchableLog
    log="refused"
    label="Find by idempotency key or reference"
    empty="No request was rejected in the last 3 days"
  />
{:else if view === "retrying" || view === "stuck"}<DueLanes {view} />
{:else}
  <FilterBar values={filters} onchange={setFilters} />
  {#if filters.state === "unknown"}
    <Callout>These may have arrived, and are never sent again automatically. Open one to resolve it.</Callout>
  {/if}
  {#key filtersKey}
    <ActivityFeed {filters} {isLive}>
      {#snippet empty()}
        {#if Object.keys(filters).length}
          <EmptyState icon={SearchX} title="No notifications match">
            Remove a filter, or check that {router.owner} is the right tenant and environment.
          </EmptyState>
        {:else}
          <EmptyState icon={Inbox} title="No notifications yet">
            Send one with <code>belfry send</code> or <code>POST /v1/notifications</code>, and it appears here.
          </EmptyState>
        {/if}
      {/snippet}
    </ActivityFeed>
  {/key}
  <NotificationPanel />
{/if}

<style>
  i {
    width: 8px;
    height: 8px;
    border: 1.5px solid var(--muted);
    border-radius: 50%;
  }
  .isLive {
    border: 0;
    background: var(--chart-2);
    box-shadow: 0 0 0 3px color-mix(in srgb, var(--chart-2) 22%, transparent);
  }
</style>
