<script>
  import { app, link } from "../app.svelte.js";
  import { STUCK_MS } from "../health.js";
  import Due from "../parts/Due.svelte";
  import Found from "../parts/Found.svelte";
  import Lines from "../parts/Lines.svelte";
  import { number } from "../words.js";
  const VIEWS = new Map([
    ["all", {}],
    ["refused", null],
    ["retrying", null],
    ["stuck", null],
    ...["scheduled", "unknown", "parked", "failed", "bounced", "expired", "suppressed", "cancelled"].map((state) => [
      state,
      { state },
    ]),
  ]);
  const NOTES = {
    retrying: "Put off until later, for a retry or by a rule. Of all tenants, lane by lane, the next first.",
    stuck: "Due for over two minutes, and not taken by a worker. Of all tenants, lane by lane, the oldest first.",
    unknown: "These may have arrived, and are never sent again by themselves. Open one to resolve it.",
  };
  const view = VIEWS.has(app.route[1]) ? app.route[1] : "all";
  const HAS = {
    retrying: (lane) => lane.waiting > lane.due,
    stuck: (lane) => lane.oldest_due && lane.oldest_due <= app.live.now - STUCK_MS,
  };
  const rank = (lane) => ["high", "normal", "low"].indexOf(lane.priority);
  const lanes = $derived(
    new Map(
      app.live.lanes
        .filter((it) => HAS[view]?.(it))
        .sort((one, other) => rank(one) - rank(other))
        .map((it) => [`${it.provider}/${it.priority}`, it]),
    ),
  );
</script>

<div class="tabs">
  {#each VIEWS.keys() as it}<a href={link("notifications", it)} aria-current={it === view}>{it}</a>{/each}
</div>
<p class="faint">{NOTES[view]}</p>
{#if view === "refused"}<Lines of="refused" empty="No request was refused in 3 days." />
{:else if HAS[view]}{#each lanes.keys() as lane (lane)}<h2>
      {lane}
      <span class="faint">
        · {number(lanes.get(lane)?.waiting)} waiting, {number(lanes.get(lane)?.due)} of them due
      </span>
    </h2>
    <Due {view} {lane} />{:else}<p class="empty">Nothing is {view}.</p>{/each}
{:else}<Found query={VIEWS.get(view)} empty="None in {app.owner}." />
{/if}
