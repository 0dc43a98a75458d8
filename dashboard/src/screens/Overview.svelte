<script>
  import { app, link } from "../app.svelte.js";
  import { providers, rates, troubles } from "../health.js";
  import Badge from "../parts/Badge.svelte";
  import History from "../parts/History.svelte";
  import Table from "../parts/Table.svelte";
  import Time from "../parts/Time.svelte";
  import { LOST, SKIPPED, below, number, span, sum } from "../words.js";

  const ends = (states) => states.map((it) => `end/${it}`);
  const { recent, unknown } = $derived(app.live);
  const [all, now, wrong] = $derived([providers(app.live), rates(app.live), troubles(app.live)]);
  const accepted = $derived(all.reduce((count, it) => count + it.accepted, 0));
  const tiles = $derived([
    [
      "Calls accepted",
      sum(recent, "call") ? `${Math.floor((1000 * accepted) / sum(recent, "call")) / 10} %` : "–",
      `of ${number(sum(recent, "call"))} in 15 min`,
      ["providers"],
    ],
    ["Not delivered", number(sum(recent, ...ends(LOST))), "in 15 min", ["notifications", "failed"]],
    ["Unknown outcomes", number(unknown), "may have arrived", ["notifications", "unknown"]],
    ["Skipped on purpose", number(sum(recent, ...ends(SKIPPED))), "in 15 min", ["notifications", "suppressed"]],
    [
      "Repeats caught",
      number(sum(recent, "repeat")),
      below(recent, "repeat")
        .map(([hop, count]) => `${hop} ${number(count)}`)
        .join(", ") || "in 15 min",
      ["repeats"],
    ],
  ]);
  const lines = (totals) => [
    ["Asked for", "#4c86e8", "in"],
    ["Accepted by providers", "#23a06b", ...Object.keys(totals).filter((it) => /^call.*\/accepted$/.test(it))],
    ["Not delivered", "#e5534b", ...ends(LOST)],
    ["Repeats", "#a371f7", "repeat"],
  ];
</script>

<ul class="card troubles {wrong[0]?.tone ?? 'good'}">
  {#each wrong as it}<li>
      <Badge tone={it.tone} text={it.tone === "bad" ? "Act" : "Look"} /><a href={link(...it.to)}>{it.text}</a>
    </li>{:else}<li><Badge tone="good" text="All is well" /> Nothing is stopped, late or parked.</li>{/each}
</ul>
<div class="tiles">
  {#each tiles as [name, figure, note, to]}<a class="card" href={link(...to)}>
      {name}<strong>{figure}</strong><small>{note}</small>
    </a>{/each}
</div>
<h2>Flow, of all tenants</h2>
<div class="flow">
  <div class="card">
    <small>Intake</small><strong>
      {number(sum(now, "in"))}/s
    </strong>{#each below(recent, "in").slice(0, 5) as [name]}<small>{name} {number(now[`in/${name}`])}/s</small>{/each}
  </div>
  <div>
    {#each all as it}<div class="branch">
        <i></i><a class="card" href={link("providers")}>
          <b>{number(it.waiting)} waiting</b><small>
            {it.oldest ? `oldest due for ${span(it.oldest)}` : "none is due"}
          </small>
        </a><i class={{ cut: it.circuit }}>{number(it.rate)}/s</i><a
          class={["card", it.circuit && "bad"]}
          href={link("providers")}
        >
          <b>{it.name}</b>
          {#if it.circuit}<Badge tone="bad" text="circuit open" />{/if}<small>
            {it.channel ?? "reaches nobody"} · {number(it.accepted)} accepted in 15 min
          </small>
        </a>
      </div>{:else}<p class="empty">
        No provider is configured, and nothing was sent of late. Try <code>belfry send</code>.
      </p>{/each}
  </div>
</div>
<History screen="overview" {lines}>
  {#snippet children(_, marks)}<h2>What happened</h2>
    <Table
      heads={["When", "What", "Where or who"]}
      rows={marks}
      empty="No start, reload, pause or failover in this time."
    >
      {#snippet row(it)}<td><Time at={it.at} /></td><td class="wide"><Badge text={it.what} /> {it.why}</td><td>
          {it.who}
        </td>{/snippet}
    </Table>{/snippet}
</History>
