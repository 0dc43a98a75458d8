<!-- The notifications that match `filters`, page by page. Wrap it in `{#key}` if the filters can change. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { listActivity, MAX_IDS_PER_REQUEST } from "../api/notifications";
  import ErrorState from "../ui/ErrorState.svelte";
  import Pager from "../ui/Pager.svelte";
  import { Resource } from "../ui/resource.svelte";
  import { router } from "../shell/router.svelte";
  import Skeleton from "../ui/Skeleton.svelte";
  import { loadFeedPage, type FeedPage } from "./feed";
  import { toRequest, type FilterValues } from "./filters";
  import NotificationTable from "./NotificationTable.svelte";

  interface Props {
    filters: FilterValues;
    /** Whether a recipient's list also has the messages that were sent to their addresses alone. */
    includesAddresses?: boolean;
    /** Whether the first page keeps itself current. It stands still while a notification is open. */
    isLive?: boolean;
    empty?: string | Snippet;
  }

  let { filters, includesAddresses, isLive = true, empty }: Props = $props();

  const POLL_SECONDS = 3;
  /** For filters that match so little that a search scans thousands of records. */
  const SLOW_POLL_SECONDS = 15;

  let cursors = $state<string[]>([]);
  let shown: FeedPage | undefined;
  let pollSeconds = $state(POLL_SECONDS);

  const isTailing = $derived(isLive && !cursors.length && !router.query.open);

  async function load(): Promise<FeedPage> {
    const [now, isTail] = [Date.now(), isTailing];
    if (!isTail) shown = undefined;
    const search = { ...toRequest(filters, now), include_addresses: includesAddresses };
    const page = await loadFeedPage(listActivity, search, { cursor: cursors.at(-1), shown, now });
    if (isTail) shown = page;
    pollSeconds = page.next && page.rows.length < MAX_IDS_PER_REQUEST ? SLOW_POLL_SECONDS : POLL_SECONDS;
    return page;
  }

  const feed = new Resource(load, () => (isTailing ? pollSeconds : undefined));
</script>

{#if feed.error}<ErrorState message={feed.error.message} onretry={feed.reload} />{/if}
{#if feed.value}
  {const { rows, names, next } = $derived(feed.value)}
  <NotificationTable
    {rows}
    names={new Map(Object.entries(names))}
    empty={next ? "No matches in the records read so far. Choose Next to search older ones." : empty}
  />
  <Pager bind:cursors {next} />
{:else if !feed.error}<Skeleton lines={8} />{/if}
