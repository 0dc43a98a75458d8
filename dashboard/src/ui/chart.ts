// Draws a time series with uPlot.
import uPlot from "uplot";

export interface Series {
  label: string;
  /** The number of a `--chart-N` token. */
  color: number;
  /** One for each point in time. `null` is a gap. */
  values: (number | null)[];
  /** Shown beside the label, such as a total. */
  summary?: string;
}

export interface PlotOptions {
  series: Series[];
  /** The start of each point, in Unix milliseconds. */
  times: number[];
  /** Times that get a vertical line. */
  marks: number[];
  height: number;
  format: (value: number) => string;
  /** Reports the point under the pointer and its distance from the left edge, or nothing when the pointer leaves. */
  onhover: (point?: { index: number; left: number }) => void;
}

const DAY_MS = 86_400_000;
const FONT = "11px Inter, system-ui, sans-serif";
/** Lines differ in more than colour. */
export const DASHES = [[], [], [5, 3], [2, 3], [8, 3, 2, 3], [1, 4]];

/** A canvas cannot use a token directly, because tokens depend on the element's colour scheme. */
function resolveColor(element: HTMLElement, token: string, alpha = 1): string {
  element.style.color = `var(${token})`;
  const [red, green, blue] = getComputedStyle(element).color.match(/[\d.]+/g) ?? [];
  return `rgb(${red} ${green} ${blue} / ${alpha})`;
}

function formatTick(at: number, spanMs: number): string {
  const date = new Date(at);
  return spanMs > 2 * DAY_MS && date.getHours() === 0
    ? date.toLocaleDateString("en", { month: "short", day: "numeric" })
    : date.toTimeString().slice(0, "00:00".length);
}

/** The points that no line passes through. */
const isolatedPoints = (values: Series["values"]): number[] =>
  values.flatMap((value, index) =>
    value !== null && (values[index - 1] ?? null) === null && (values[index + 1] ?? null) === null ? [index] : [],
  );

function lineOf(element: HTMLElement, { color, values }: Series, index: number): uPlot.Series {
  const shade = (alpha?: number) => resolveColor(element, `--chart-${color}`, alpha);
  const fade = ({ ctx, bbox }: uPlot) => {
    const gradient = ctx.createLinearGradient(0, bbox.top, 0, bbox.top + bbox.height);
    gradient.addColorStop(0, shade(0.2));
    gradient.addColorStop(1, shade(0));
    return gradient;
  };
  return {
    // A line that never leaves the axis would only hide the others.
    show: values.some(Boolean),
    stroke: shade(),
    fill: index === 0 ? fade : undefined,
    width: 1.75,
    dash: DASHES[index % DASHES.length]?.map((length) => length * devicePixelRatio),
    points: { show: true, size: 5, fill: shade(), filter: isolatedPoints(values) },
  };
}

function drawMarks(plot: uPlot, marks: number[], color: string): void {
  const { ctx, bbox } = plot;
  ctx.fillStyle = color;
  for (const at of marks) ctx.fillRect(Math.round(plot.valToPos(at, "x", true)), bbox.top, 1, bbox.height);
}

/** Fills `element` with the chart, follows its width, and returns a function that removes the chart. */
export function drawPlot(element: HTMLElement, options: PlotOptions): () => void {
  const { series, times, marks, height, format, onhover } = options;
  const spanMs = (times.at(-1) ?? 0) - (times[0] ?? 0);
  const axis = { stroke: resolveColor(element, "--muted"), font: FONT, ticks: { show: false } };
  const markColor = resolveColor(element, "--muted", 0.45);
  const plot = new uPlot(
    {
      width: element.clientWidth,
      height,
      ms: 1,
      padding: [8, 14, 0, 0],
      legend: { show: false },
      cursor: { y: false, drag: { x: false }, points: { size: 7 } },
      series: [{}, ...series.map((line, index) => lineOf(element, line, index))],
      scales: { y: { range: (_, __, max) => [0, Math.max((max ?? 0) * 1.1, 4)] } },
      axes: [
        {
          ...axis,
          space: 80,
          size: 26,
          grid: { show: false },
          values: (_, ticks) => ticks.map((at) => formatTick(at, spanMs)),
        },
        {
          ...axis,
          space: 40,
          size: 52,
          incrs: Array.from({ length: 12 }, (_, power) => [1, 2, 5].map((step) => step * 10 ** power)).flat(),
          grid: { stroke: resolveColor(element, "--border"), width: 1 },
          values: (_, ticks) => ticks.map(format),
        },
      ],
      hooks: {
        drawAxes: [(plot) => drawMarks(plot, marks, markColor)],
        setCursor: [
          ({ cursor: { idx, left = 0 }, over }) =>
            onhover(typeof idx === "number" ? { index: idx, left: left + over.offsetLeft } : undefined),
        ],
      },
    },
    [times, ...series.map(({ values }) => values)],
    element,
  );
  const observer = new ResizeObserver(() => {
    if (element.clientWidth !== plot.width) plot.setSize({ width: element.clientWidth, height });
  });
  observer.observe(element);
  return () => {
    observer.disconnect();
    plot.destroy();
  };
}
