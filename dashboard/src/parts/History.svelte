<!-- Counters over time, with what happened drawn in. `lines` makes [label, colour, counters…] of their totals. -->
<script>
  import uPlot from "uplot";
  import { app, get, link } from "../app.svelte.js";
  import { sum, together } from "../words.js";
  import Load from "./Load.svelte";
  let { screen, lines, children: under } = $props();
  const RANGES = { "1h": 60, "6h": 360, "48h": 2880, "7d": 10080, "90d": 129600 };
  const range = Object.hasOwn(RANGES, app.route[1]) ? app.route[1] : "1h";
  const [GREY, DASHES] = ["#7d8796", [[], [8, 4], [2, 3], [10, 3, 2, 3]]];
  let width = $state(0);

  const chart =
    ({ from, step_ms, steps, marks }) =>
    (element) => {
      const all = lines(together(steps));
      const axis = { stroke: GREY, grid: { stroke: "#8882", width: 1 }, ticks: { show: false } };
      const drawMarks = (plot) => {
        plot.ctx.fillStyle = GREY;
        for (const { at } of marks.filter((it) => it.at >= from))
          plot.ctx.fillRect(plot.valToPos((at - (at % step_ms)) / 1000, "x", true) - 2, 0, 4, plot.bbox.top - 4);
      };
      const series = [
        {},
        ...all.map(([label, stroke], at) => ({
          label,
          stroke,
          width: 2,
          dash: DASHES[at % 4],
          points: { show: false },
        })),
      ];
      const values = [
        steps.map((_, at) => (from + at * step_ms) / 1000),
        ...all.map(([, , ...names]) => steps.map((it) => sum(it, ...names))),
      ];
      const plot = new uPlot(
        {
          width,
          height: 190,
          series,
          axes: [{ ...axis, space: 90, size: 32, values: RANGES[range] > 360 ? "{MMM} {D} {HH}h" : "{HH}:{mm}" }, axis],
          scales: { y: { range: (_, __, most) => [0, Math.max(most * 1.1, 4)] } },
          hooks: { draw: [drawMarks] },
        },
        values,
        element,
      );
      return () => plot.destroy();
    };
</script>

<div class="row spread">
  <h2>By the {RANGES[range] > 2880 ? "hour" : "minute"}</h2>
  <div class="tabs">
    {#each Object.keys(RANGES) as it}<a href={link(screen, it)} aria-current={it === range}>{it}</a>{/each}
  </div>
</div>
<Load from={() => get(`/admin/api/history/${RANGES[range]}`)} every={range === "1h" ? 5 : 60}>
  {#snippet children(history)}
    <div class="card"><div class="chart" bind:clientWidth={width} {@attach chart(history)}></div></div>
    {@render under(
      together(history.steps),
      history.marks.filter((it) => it.at >= history.from),
    )}
  {/snippet}
</Load>
