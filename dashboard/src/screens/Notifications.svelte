<script>
  import { app, link } from "../app.svelte.js";
  import { STUCK_MS } from "../health.js";
  import Found from "../parts/Found.svelte";
  import Lines from "../parts/Lines.svelte";
  const VIEWS = new Map([
    ["all", {}],
    ["refused", null],
    ["retrying", { state: "deferred" }],
    ["stuck", { state: "queued", accepted_until: new Date(app.live.now - STUCK_MS).toISOString() }],
    ...["scheduled", "unknown", "parked", "failed", "bounced", "expired", "suppressed", "cancelled"].map((state) => [
      state,
      { state },
    ]),
  ]);
  const NOTES = {
    retrying: "Put off, for a retry or by a rule; each says until when.",
    stuck: "Asked for over two minutes ago, and still waiting for a worker.",
    unknown: "These may have arrived, and are never sent again by themselves. Open one to resolve it.",
  };
  const view = VIEWS.has(app.route[1]) ? app.route[1] : "all";
</script>

<div class="tabs">
  {#each VIEWS.keys() as it}<a href={link("notifications", it)} aria-current={it === view}>{it}</a>{/each}
</div>
<p class="faint">{NOTES[view]}</p>
{#if view === "refused"}<Lines of="refused" empty="No request was refused in 3 days." />{:else}<Found
    query={VIEWS.get(view)}
    empty="None in {app.owner}."
  />
{/if}
