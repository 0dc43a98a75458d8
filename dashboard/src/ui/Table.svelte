<!-- A table whose rows become blocks on a phone. The arrow keys move between rows. -->
<script lang="ts" generics="T">
  import type { Snippet } from "svelte";
  import EmptyState from "./EmptyState.svelte";
  import { focusAdjacentRow } from "./rows";
  import type { Column } from "./types";

  interface Props {
    /** The accessible name. */
    label: string;
    columns: (string | Column)[];
    rows: readonly T[];
    /** Renders one `td` for each column. */
    row: Snippet<[T]>;
    /** Defaults to the row's position. */
    key?: (row: T) => unknown;
    /** A title for the empty state, or the whole of it. */
    empty?: string | Snippet;
    /** A click anywhere in a row activates its first link or button. */
    clickable?: boolean;
    isSelected?: (row: T) => boolean;
    /** Keeps the columns on a phone, and scrolls sideways. For tables of figures. */
    scrolls?: boolean;
  }

  let { label, columns, rows, row, key, empty = "Nothing to show", clickable, isSelected, scrolls }: Props = $props();

  const headings = $derived(columns.map((column): Column => (typeof column === "string" ? { label: column } : column)));

  /** The caller renders the cells, so their column's settings are added to them afterwards. */
  function annotateCells(element: HTMLTableRowElement) {
    const annotate = () =>
      headings.forEach(({ label, align = "start", hideLabel, phone }, index) => {
        const layout = phone ?? (hideLabel ? "unlabelled" : index ? "labelled" : "full");
        Object.assign(element.cells[index]?.dataset ?? {}, { label, align, phone: layout });
      });
    annotate();
    const observer = new MutationObserver(annotate);
    observer.observe(element, { childList: true });
    return () => observer.disconnect();
  }

  function onclick({ target }: MouseEvent) {
    if (!clickable || !(target instanceof Element) || getSelection()?.toString()) return;
    if (target.closest("a, button, input, select, label, summary")) return;
    target.closest("tbody tr")?.querySelector<HTMLElement>("a, button")?.click();
  }

  function onkeydown(event: KeyboardEvent & { currentTarget: HTMLElement }) {
    const step = event.key === "ArrowDown" ? 1 : event.key === "ArrowUp" ? -1 : 0;
    if (!step || event.defaultPrevented || (event.target as Element).closest("input, select, textarea")) return;
    if (focusAdjacentRow(event.currentTarget, step)) event.preventDefault();
  }
</script>

{#if rows.length}
  <!-- svelte-ignore a11y_no_noninteractive_tabindex, a11y_no_noninteractive_element_interactions -->
  <div
    class={["data-table", { clickable, stacks: !scrolls }]}
    role="group"
    aria-label={label}
    tabindex="0"
    {onclick}
    {onkeydown}
  >
    <table>
      <thead>
        <tr>
          {#each headings as { label, align, width, hideLabel }, index (index)}
            <th scope="col" data-align={align} style:width><span class={{ "sr-only": hideLabel }}>{label}</span></th>
          {/each}
        </tr>
      </thead>
      <tbody>
        {#each rows as item, index (key ? key(item) : index)}
          <tr aria-current={isSelected?.(item) || undefined} {@attach annotateCells}>{@render row(item)}</tr>
        {/each}
      </tbody>
    </table>
  </div>
{:else if typeof empty === "string"}<EmptyState title={empty} compact />
{:else}{@render empty()}{/if}

<style>
  .data-table {
    position: relative;
    overflow-x: auto;
    border: 1px solid var(--border);
    border-radius: var(--radius-lg);
    background: var(--surface);
  }
  table {
    width: 100%;
    border-collapse: collapse;
    font-size: var(--text-sm);
  }
  th {
    padding: 9px 16px;
    background: var(--bg-subtle);
    color: var(--muted);
    font-size: var(--text-xs);
    font-weight: 500;
    text-align: start;
    white-space: nowrap;
  }
  tbody tr {
    border-top: 1px solid var(--border);
    &:has(:global(:focus-visible)),
    &[aria-current],
    .clickable &:hover {
      background: var(--hover);
    }
    .clickable & {
      cursor: pointer;
    }
  }
  table :global {
    td {
      max-width: 560px;
      height: 44px;
      padding: 8px 16px;
    }
    td a:not(.button, p a, small a) {
      color: inherit;
      font-weight: 500;
    }
    [data-align="end"] {
      font-variant-numeric: tabular-nums;
      text-align: end;
      > .row {
        flex-wrap: nowrap;
        justify-content: flex-end;
      }
    }
  }
  @media (max-width: 640px) {
    .stacks {
      table,
      tbody {
        display: block;
      }
      thead {
        display: none;
      }
      tbody tr {
        display: flex;
        flex-wrap: wrap;
        align-items: start;
        gap: 8px 20px;
        padding: 12px 14px;
        &:first-child {
          border: 0;
        }
      }
      tbody :global {
        td {
          min-width: 0;
          max-width: 100%;
          height: auto;
          padding: 0;
          text-align: start;
        }
        td:empty,
        [data-phone="hidden"] {
          display: none;
        }
        [data-phone="full"] {
          width: 100%;
        }
        [data-phone="unlabelled"] {
          align-self: end;
          margin-left: auto;
        }
        [data-phone="labelled"]::before {
          content: attr(data-label);
          display: block;
          color: var(--muted);
          font-size: 11px;
        }
      }
    }
  }
</style>
