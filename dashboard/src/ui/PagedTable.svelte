<!-- A list of the API, page by page. Wrap it in `{#key}` to return to the first page when a filter changes. -->
<script lang="ts" generics="T">
  import type { ComponentProps } from "svelte";
  import { firstWithRows, type Page } from "../api/paging";
  import Load from "./Load.svelte";
  import Pager from "./Pager.svelte";
  import Table from "./Table.svelte";

  interface Props extends Omit<ComponentProps<typeof Table<T>>, "rows"> {
    load: (cursor?: string) => Promise<Page<T>>;
    /** Seconds between reloads. */
    every?: number;
  }

  let { load, every, empty, ...table }: Props = $props();
  let cursors = $state<string[]>([]);
</script>

<Load {every} from={() => firstWithRows(load, cursors.at(-1))}>
  {#snippet children(page)}
    <div class="stack" style:--gap="12px">
      <Table
        {...table}
        rows={page.data}
        empty={page.next_cursor || page.is_sample ? "No matches in the records read so far" : empty}
      />
      {#if page.is_sample}<small>
          Only the records due soonest across all tenants were read. There may be more.
        </small>{/if}
      <Pager bind:cursors next={page.next_cursor} />
    </div>
  {/snippet}
</Load>
