<!-- A topic's subscribers, page by page. -->
<script lang="ts">
  import type { Page } from "../api/client";
  import type { RecipientRow } from "../api/recipients";
  import { listSubscribers } from "../api/topics";
  import Load from "../ui/Load.svelte";
  import Pager from "../ui/Pager.svelte";
  import RecipientRows from "./RecipientRows.svelte";

  let { topic }: { topic: string } = $props();
  let cursors = $state<string[]>([]);
</script>

<Load from={() => listSubscribers(topic, cursors.at(-1))}>
  {#snippet children(page: Page<RecipientRow>)}
    <RecipientRows rows={page.data} empty="No subscribers" />
    <Pager bind:cursors next={page.next_cursor} />
  {/snippet}
</Load>
