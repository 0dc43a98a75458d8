<script>
  import { app } from "../app.svelte.js";
  import Bars from "../parts/Bars.svelte";
  import History from "../parts/History.svelte";
  import { below, span } from "../words.js";
  const COLOURS = ["#4c86e8", "#a371f7", "#23a06b", "#c98a12", "#d6609a"];
  // As the nodes count them, in seconds.
  const AGES = [1, 10, 60, 600, 3600, 86400, 3 * 86400, 7 * 86400, 15 * 86400];
  const lines = (totals) => [
    ["All", "#7d8796", "repeat"],
    ...below(totals, "repeat").map(([hop], at) => [hop, COLOURS[at % 5], `repeat/${hop}`]),
  ];
  const window = $derived(app.live.window_s);
  const ages = (totals) => [
    ...AGES.map((most) => [
      `under ${span(most * 1000)}`,
      totals[`age/${most}`] ?? 0,
      most === AGES.findLast((it) => it <= window) && `the shortest window: ${span(window * 1000)}`,
    ]),
    ["older", totals["age/more"] ?? 0],
  ];
</script>

<p class="faint">Of all tenants. Each was recognised, and had no effect.</p>
<History screen="repeats" {lines}>
  {#snippet children(totals)}<div class="halves">
      <section class="card">
        <h2>How long after the first copy</h2>
        <Bars rows={ages(totals)} /><small>Repeats near the window mean that later ones get through.</small>
      </section>
      <section class="card">
        <h2>By hop</h2>
        <Bars rows={below(totals, "repeat")} />
        <h2>Keys that repeat single requests most</h2>
        <Bars rows={below(totals, "sender").slice(0, 8)} />
        <h2>The same key with another request</h2>
        <Bars rows={below(totals, "mismatch")} />
      </section>
    </div>{/snippet}
</History>
