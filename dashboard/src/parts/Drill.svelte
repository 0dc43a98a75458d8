<!-- The latest drill of the installation; its table fills while it is played. -->
<script>
  import { get, may } from "../app.svelte.js";
  import { many, plain, span } from "../words.js";
  import Act from "./Act.svelte";
  import Badge from "./Badge.svelte";
  import Load from "./Load.svelte";
  import Table from "./Table.svelte";
  import Time from "./Time.svelte";
  const ORDERS = { send_then_record: "at least once", record_then_send: "at most once" };
  const isRight = (played) => played.received === 1 && !played.broken.length;
</script>

{#snippet copies(played, wrong)}<Badge
    tone={isRight(played) ? "good" : wrong}
    text={many(played.received, "copy", "copies")}
  />{#each played.broken.slice(0, 1) as promise}<small>{promise}</small>{/each}{/snippet}

<Load from={() => get("/admin/api/drill")} every={1}>
  {#snippet children({ hops, run })}
    {@const scenes = run?.plan?.scenes ?? []}
    <section class={["card", run?.end && (run.end.kept ? "good" : "bad")]}>
      <div class="row spread">
        <h2>The drill</h2>
        {#if !run || run.end}<Act
            label="Run the drill"
            reason="a drill"
            to="POST /admin/api/drill"
            fields={[{ name: "hop", label: "Faults at", options: ["every hop", ...hops] }]}
            body={({ hop }) => (hops.includes(hop) ? { hop } : {})}
            then={() => ""}
            says="It takes some processor time of this node's machine. Nothing is sent to anybody."
          />{/if}
      </div>
      <p>
        How many copies does a person get of one message? Each fault is played once with all guards on, once without the
        guard that prevents the damage. It is the real engine, in a process and on files of its own.
      </p>
      {#if !run}<p class="faint">None has been run. {may("operate") ? "" : "An operator can start one."}</p>
      {:else}<p aria-live="polite">
          {#if !run.end}<progress aria-label="Progress" max={scenes.length || 1} value={run.rows.length}></progress>
            {scenes.length ? `${run.rows.length} of ${scenes.length} played` : "Starting…"}
          {:else if run.end.broken_off}<b>It broke off:</b> {run.end.broken_off}.
          {:else}<b>With all guards on {run.end.kept ? "no" : "a"} promise was broken.</b>
            Without its guard, {run.rows.filter((it) => !isRight(it.without)).length} of {run.rows.length} faults did damage.
          {/if}
        </p>
        <small>
          {run.by} · <Time at={run.started_at} /> · {span(run.heard_at - run.started_at)} on {run.node}
          {#if run.plan}· seed {run.plan.seed}{/if}
        </small>{/if}
    </section>
    {#if scenes.length}<div class="drill">
        <Table
          heads={["Hop", "Fault", "Guard", "With it", "Without it"]}
          rows={scenes.map((scene, at) => ({ ...scene, ...run.rows[at], next: at === run.rows.length && !run.end }))}
        >
          {#snippet row(it)}<td>{it.hop}</td><td>{it.fault}<small>{ORDERS[it.class] ?? plain(it.class)}</small></td>
            <td>{it.guard}<small>off: {it.off}</small></td>
            {#if it.with}<td>{@render copies(it.with, it.with.broken.length ? "bad" : "none")}</td><td>
                {@render copies(it.without, "warn")}
              </td>
            {:else}<td colspan="2">
                {#if it.next}<Badge tone="wait" text="being played" />{:else}–{/if}
              </td>{/if}{/snippet}
        </Table>
      </div>{/if}
  {/snippet}
</Load>
