<script lang="ts">
  import type { Names, TimelineEntry } from "../../api/notifications";
  import { link } from "../../shell/router.svelte";
  import Time from "../../ui/Time.svelte";
  import { nameOf } from "../labels";
  import { describeEntry } from "./timeline";

  let { entries, names }: { entries: TimelineEntry[]; names?: Names } = $props();
</script>

<ol class="bare" aria-label="Timeline">
  {#each entries as entry, index (index)}
    {const { title, tone, source } = $derived(describeEntry(entry, (id) => nameOf(names, id)))}
    <li data-tone={tone}>
      <div class="text">
        <b>{title}</b>
        <span class="muted">{source}</span>
        {#if entry.text}<p class="muted">{entry.text}</p>{/if}
        {#if entry.until}<p class="muted">Until <Time at={entry.until} exact /></p>{/if}
        {#if entry.into}<p><a href={link("notification", entry.into)}>Open the digest</a></p>{/if}
      </div>
      <small><Time at={entry.at} exact /></small>
    </li>
  {/each}
</ol>

<style>
  ol {
    font-size: var(--text-sm);
  }
  li {
    position: relative;
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    gap: 0 12px;
    padding-left: 22px;
    &::before {
      content: "";
      position: absolute;
      top: 6px;
      left: 2px;
      width: 8px;
      height: 8px;
      border-radius: 50%;
      background: var(--tone);
      box-shadow: 0 0 0 3px var(--tone-bg);
    }
    &:not(:last-child) {
      padding-bottom: 14px;
      &::after {
        content: "";
        position: absolute;
        inset: 20px auto 0 5.5px;
        border-left: 1px solid var(--border-strong);
      }
    }
  }
  .text {
    flex: 1 1 260px;
    min-width: 0;
    overflow-wrap: anywhere;
  }
  b {
    font-weight: 500;
  }
  small {
    font-variant-numeric: tabular-nums;
  }
</style>
