<script>
  import { app, get, link } from "../app.svelte.js";
  import Act from "../parts/Act.svelte";
  import Badge from "../parts/Badge.svelte";
  import Bars from "../parts/Bars.svelte";
  import Load from "../parts/Load.svelte";
  import Pages from "../parts/Pages.svelte";
  import Time from "../parts/Time.svelte";
  import { number, plain } from "../words.js";
  const fields = [
    { name: "kind", label: "Kind", options: ["all", "event", "delivery"] },
    { name: "reason", label: "Only where the reason says", optional: true },
    { name: "canary", label: "Stop after a canary of", type: "number", value: 10, optional: true },
    { name: "rate", label: "Letters a second", type: "number", value: 100 },
    ...[
      ["may_repeat", "may have arrived"],
      ["expired", "has expired"],
      ["over_cap", "is over a cap"],
    ].map(([name, words]) => ({ name, label: `Also what ${words}`, type: "checkbox", optional: true })),
  ];
  const body = ({ why, kind, reason, canary, rate, ...include }) => ({
    kind: kind === "all" ? undefined : kind,
    reason,
    canary: canary && +canary,
    rate: +rate,
    include: Object.keys(include),
  });
  const isOver = (it) => ["done", "aborted"].includes(it.state);
</script>

<div class="row">
  <Act
    label="Preview a redrive"
    reason="a preview"
    to="POST /v1/redrives"
    {fields}
    {body}
    then={() => ""}
    says="Nothing goes before you start it."
  /><a href={link("notifications", "unknown")}>Unknown outcomes</a>
</div>
<Load from={() => get("/v1/redrives")} every={1}>
  {#snippet children({ data })}{#each data.filter((it, at) => !at || !isOver(it)) as it (it.id)}
      <section class="card">
        <div class="row spread">
          <h2>Redrive of {number(it.frozen)} out of {number(it.found)}</h2>
          <Badge state={it.state} />
        </div>
        <small>{it.by} · <Time at={it.created_at} /></small>
        <Bars
          rows={Object.entries(it.preview)
            .filter(([, count]) => count)
            .map(([name, count]) => [plain(name), count])}
        />
        <p>
          <progress aria-label="Progress" max={it.frozen || 1} value={it.redriven + it.already + it.left}></progress>
          {number(it.redriven)} redriven, {number(it.already)} done already, {number(it.left)} left as dead letters
        </p>
        <div class="row">
          {#if it.state === "ready" && it.frozen}<Act
              label="Start"
              to="POST /v1/redrives/{it.id}/start"
              says="{number(Math.min(it.frozen, it.asked.canary ?? Infinity))} go now."
            />{/if}
          {#if it.state === "canary"}<Act
              label="Send the rest"
              to="POST /v1/redrives/{it.id}/resume"
              says="Have you seen what became of the canary?"
            />{/if}
          {#if !isOver(it)}<Act
              label="Abort"
              to="POST /v1/redrives/{it.id}/abort"
              says="What has not gone stays a dead letter."
            />{/if}
        </div>
      </section>{/each}{/snippet}
</Load>
<Pages
  path="/v1/dead-letters"
  every={10}
  heads={["Since", "What", "Why", "Action"]}
  empty="No dead letters in {app.owner}."
>
  {#snippet row(it)}<td><Time at={it.since} /></td><td>
      <Badge state={it.state ?? "event"} /><small>{it.source ?? it.class} · {it.position ?? it.channel}</small>
    </td><td class="wide">{it.reason}</td>
    <td>
      {#if it.notification}<a href={link("notification", it.notification)}>Open</a>{:else}<Act
          label="Drop"
          to="DELETE /v1/dead-letters/{it.id}"
          says="It is gone for good. “belfry dead-letters show {it.id}” prints it."
        />{/if}
    </td>{/snippet}
</Pages>
