<script>
  import { app, link } from "../app.svelte.js";
  import { isSilent } from "../health.js";
  import Badge from "../parts/Badge.svelte";
  import Table from "../parts/Table.svelte";
  import Time from "../parts/Time.svelte";
  import { number, span } from "../words.js";
  const live = $derived(app.live);
  // One stretch over what all shards say that they have lost; their times are cut to the second.
  const lost = $derived(
    live.findings
      .flatMap((it) => it.match(/possibly lost from (.*?) UTC to (.*?) UTC/)?.slice(1) ?? [])
      .map((it) => Date.parse(`${it.replace(" ", "T")}Z`)),
  );
  const stretch = $derived(lost.length ? [Math.min(...lost), Math.max(...lost) + 1000] : []);
</script>

<section class={["card", live.away && "bad"]}>
  <div class="row spread">
    <h2>{live.store.at}</h2>
    <Badge tone={live.away ? "bad" : "good"} text={live.away ? "away" : "answers"} />
  </div>
  {#if live.away}<p class="reason">
      {live.away}. Last read at <Time at={live.read_at} />. Callers are told to come back, and everything goes on by
      itself once it answers.
    </p>{/if}
  <h3>What a crash of it can lose</h3>
  <p>{live.store.durability}</p>
</section>
{#if live.findings.length + live.unfit.length}<section class="card bad">
    <h2>Findings</h2>
    <ul>
      {#each [...live.unfit, ...live.findings] as it}<li>{it}</li>{/each}
    </ul>
    {#if live.findings.some((it) => it.includes("lost"))}<p>
        Have callers repeat their requests of that time under the same keys. What is still known is recognised; what was
        sent and then lost goes out again. The nodes' logs name the lost ones.
        <a href={link("reconcile", ...stretch)}>Reconcile that time</a>
      </p>{/if}
  </section>{/if}
{#if live.restored_at}<p class="card warn">
    {number(live.held_back)} are held since the restore of <Time at={live.restored_at} />: they may have been sent
    before. <code>belfry restored</code> shows and releases them.
  </p>{/if}
<Table heads={["Node", "Heartbeat", "Version", "Roles", "Started", "Clock"]} rows={live.nodes}>
  {#snippet row(it)}<td>{it.node}</td><td>
      <Badge tone={isSilent(live, it) ? "warn" : live.away ? "none" : "good"} text="{span(live.now - it.at)} ago" />
    </td><td>{it.version}</td><td>{it.roles.replaceAll(",", ", ")}</td><td><Time at={it.started_at} /></td><td>
      {it.lasting.skew_ms ? `${span(Math.abs(it.lasting.skew_ms))} off the store's` : "in step"}
    </td>{/snippet}
</Table>
