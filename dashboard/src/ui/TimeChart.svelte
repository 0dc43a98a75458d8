<!-- Lines over time, with a legend, a tooltip, and the same figures as a table. Put it in a `Card`. -->
<script lang="ts">
  import ChartLine from "@lucide/svelte/icons/chart-line";
  import Table2 from "@lucide/svelte/icons/table-2";
  import { MediaQuery } from "svelte/reactivity";
  import { currentTheme } from "../shell/theme.svelte";
  import Button from "./Button.svelte";
  import { DASHES, drawPlot, type Series } from "./chart";
  import { formatNumber } from "./format";
  import Table from "./Table.svelte";
  import type { Column } from "./types";

  interface Props {
    /** The accessible name. */
    label: string;
    series: Series[];
    /** The start of the first point, in Unix milliseconds. */
    from: number;
    stepMs: number;
    /** Events that are drawn as vertical lines, and named in the tooltip. */
    marks?: { at: number; text: string }[];
    /** Formats a value. By default it is a count. */
    format?: (value: number) => string;
    height?: number;
    empty?: string;
  }

  let {
    label,
    series,
    from,
    stepMs,
    marks = [],
    format,
    height = 200,
    empty = "Nothing in this period",
  }: Props = $props();

  const DAY_MS = 86_400_000;
  const MAX_TOOLTIP_MARKS = 3;
  const prefersDark = new MediaQuery("prefers-color-scheme: dark");

  let showsTable = $state(false);
  let width = $state(0);
  let hovered = $state.raw<{ index: number; left: number }>();

  const times = $derived(series[0]?.values.map((_, index) => from + index * stepMs) ?? []);
  /** The points that have a value, newest first. */
  const filled = $derived([...times.keys()].filter((index) => series.some(({ values }) => values[index])).reverse());
  const columns = $derived([
    stepMs < DAY_MS ? "Time" : "Day (UTC)",
    ...series.map(({ label }): Column => ({ label, align: "end" })),
  ]);

  const indexOf = (at: number) => Math.floor((at - from) / stepMs);
  const formatValue = (value?: number | null) => (typeof value === "number" ? (format ?? formatNumber)(value) : "–");
  const formatPoint = (index: number) =>
    new Date(from + index * stepMs).toLocaleString("en", {
      month: "short",
      day: "numeric",
      ...(stepMs < DAY_MS ? { hour: "2-digit", minute: "2-digit", hourCycle: "h23" } : { timeZone: "UTC" }),
    });

  const description = $derived.by(() => {
    const peaks = series.map(({ label, values }) => {
      const peak = Math.max(0, ...values.map((value) => value ?? 0));
      return peak
        ? `${label} peaked at ${formatValue(peak)} on ${formatPoint(values.indexOf(peak))}.`
        : `${label}: none.`;
    });
    return `Chart: ${label}. ${peaks.join(" ")}`;
  });

  /** New figures wait while the pointer is over the chart, because redrawing would close the tooltip. */
  const isHovered = $derived(hovered !== undefined);
  let shown: { series: Series[]; times: number[]; marks: number[] } | undefined;
  const drawn = $derived.by(() => {
    if (!isHovered || !shown) shown = { series, times, marks: marks.flatMap(({ at }) => times[indexOf(at)] ?? []) };
    return shown;
  });

  function plot(element: HTMLElement) {
    void [currentTheme(), prefersDark.current];
    const compact = (value: number) => value.toLocaleString("en", { notation: "compact" });
    return drawPlot(element, { ...drawn, height, format: format ?? compact, onhover: (point) => (hovered = point) });
  }
</script>

{#snippet swatch(color: number, index: number)}
  <svg width="14" height="4" aria-hidden="true" style:stroke="var(--chart-{color})">
    <path d="M0 2h14" stroke-width="2.5" stroke-dasharray={DASHES[index % DASHES.length]?.join(" ")} />
  </svg>
{/snippet}

<div class="stack" style:--gap="8px">
  <div class="top">
    <ul class="row bare">
      {#each series as { label, color, summary }, index (index)}
        <li>
          {@render swatch(color, index)}<span class="truncate">{label}</span>{#if summary}<b>{summary}</b>{/if}
        </li>
      {/each}
    </ul>
    <Button
      variant="ghost"
      size="sm"
      icon={showsTable ? ChartLine : Table2}
      title={showsTable ? "Show as a chart" : "Show as a table"}
      aria-label="Show {label} as a {showsTable ? 'chart' : 'table'}"
      onclick={() => (showsTable = !showsTable)}
    />
  </div>
  {#if showsTable}
    <div class="figures" style:--height="{height}px">
      <Table {label} {columns} rows={filled} {empty} scrolls>
        {#snippet row(point)}
          <td class="nowrap">{formatPoint(point)}</td>
          {#each series as { values }, index (index)}<td>{formatValue(values[point])}</td>{/each}
        {/snippet}
      </Table>
    </div>
  {:else if filled.length}
    <div class="frame" style:height="{height}px" role="img" aria-label={description} bind:clientWidth={width}>
      <div class="plot" {@attach plot}></div>
      {#if hovered}
        {const point = $derived(hovered.index)}
        <div class={["tooltip", { flipped: hovered.left > width / 2 }]} style:left="{hovered.left}px">
          <small>{formatPoint(indexOf(drawn.times[point] ?? from))}</small>
          {#each drawn.series as { label, color, values }, index (index)}
            <p>
              {@render swatch(color, index)}<span class="truncate">{label}</span><b>{formatValue(values[point])}</b>
            </p>
          {/each}
          {#each marks
            .filter(({ at }) => times[indexOf(at)] === drawn.times[point])
            .slice(0, MAX_TOOLTIP_MARKS) as { text }, index (index)}
            <small class="truncate">{text}</small>
          {/each}
        </div>
      {/if}
    </div>
  {:else}<p class="empty muted" style:height="{height}px">{empty}</p>{/if}
</div>

<style>
  .top {
    display: flex;
    align-items: start;
    gap: 8px;
  }
  ul {
    flex: 1;
    gap: 2px 16px;
    margin-top: 5px;
  }
  li,
  .tooltip p {
    display: flex;
    align-items: center;
    gap: 6px;
    max-width: 240px;
    color: var(--muted);
    font-size: var(--text-xs);
  }
  b {
    margin-left: auto;
    color: var(--text);
    font-variant-numeric: tabular-nums;
    white-space: nowrap;
  }
  .frame {
    position: relative;
  }
  .plot {
    position: absolute;
    inset: 0;
    overflow: hidden;
    :global(.u-cursor-x) {
      border-right: 1px solid var(--border-strong);
    }
  }
  .tooltip {
    position: absolute;
    top: 0;
    z-index: 1;
    display: grid;
    gap: 3px;
    width: 170px;
    padding: 8px 10px;
    border: 1px solid var(--border);
    border-radius: var(--radius);
    background: var(--surface-raised);
    box-shadow: var(--shadow-lg);
    translate: 12px;
    pointer-events: none;
    grid-template-columns: minmax(0, 1fr);
    &.flipped {
      translate: calc(-100% - 12px);
    }
  }
  .figures :global(.data-table) {
    max-height: var(--height);
    :global(th) {
      position: sticky;
      top: 0;
    }
  }
  .empty {
    display: grid;
    place-items: center;
    border: 1px dashed var(--border);
    border-radius: var(--radius);
    font-size: var(--text-sm);
  }
</style>
