<script>
  import { app } from "../app.svelte.js";
  import { flows, providers } from "../health.js";
  import Act from "../parts/Act.svelte";
  import Backlog from "../parts/Backlog.svelte";
  import Badge from "../parts/Badge.svelte";
  import Pages from "../parts/Pages.svelte";
  import Table from "../parts/Table.svelte";
  import Time from "../parts/Time.svelte";
  import { number, plain, span } from "../words.js";
  const order = (it, what) => ({
    to: `POST /admin/api/providers/${it.name}`,
    body: ({ rate }) => ({ what, rate: rate && Number(rate) }),
    then: () => "All nodes go by it within seconds.",
  });
</script>

{#each providers(app.live).sort((one, other) => !one.circuit - !other.circuit) as it (it.name)}
  {@const paused = app.live.pauses.some((pause) => pause.what === "provider" && pause.name === it.name)}
  <section class={["card", it.circuit && "bad"]}>
    <div class="row spread">
      <h2>{it.name} <span class="faint">{it.channel}</span></h2>
      <div class="row">
        {#if it.order.diverted}<Badge tone="warn" text="diverted" />{/if}
        {#if it.order.rate}<Badge tone="warn" text="drained at {number(it.order.rate)}/s" />{/if}
        <Badge
          tone={it.circuit ? "bad" : paused ? "warn" : "good"}
          text={it.circuit ? "circuit open" : paused ? "paused" : "circuit closed"}
        />
      </div>
    </div>
    {#if it.circuit}<p class="reason">
        Since <Time at={it.circuit.since} />{it.circuit.service ? `, to ${it.circuit.service}` : ""}: {it.circuit.hint} ({plain(
          it.circuit.cause,
        )}). Messages wait, and go once it is mended unless they expire first.
      </p>{/if}
    <div class="halves">
      <dl>
        <dt>In 15 min</dt>
        <dd>{number(it.accepted)} of {number(it.calls)} calls accepted</dd>
        <dt>Mean latency</dt>
        <dd>{it.calls ? span(app.live.recent[`ms/${it.name}`] / it.calls) : "–"}</dd>
        <dt>Pace</dt>
        <dd>{number(it.rate)}/s {it.pace ? `of ${number(it.pace)}/s` : "without a limit"}</dd>
        {#if it.certificate}<dt>Certificate</dt>
          <dd>ends in {span(it.certificate - app.live.now)}</dd>{/if}
      </dl>
      <Table
        heads={["Lane", "Waiting", "Due", "Sending", "Oldest due"]}
        rows={it.lanes.filter((lane) => lane.waiting + lane.sending)}
        empty="Nothing waits."
      >
        {#snippet row(lane)}<td>{lane.priority}</td><td>{number(lane.waiting)}</td><td>{number(lane.due)}</td><td>
            {number(lane.sending)}
          </td><td>{lane.oldest_due ? span(app.live.read_at - lane.oldest_due) : "–"}</td>{/snippet}
      </Table>
    </div>
    {#if it.waiting}<Backlog provider={it.name} />{/if}
    <div class="row">
      {#if it.circuit}<Act
          label="Reload credentials"
          to="POST /admin/api/reload"
          says="Put the right key in its file first. All nodes read their whole configuration again, as on SIGHUP, and try open circuits."
          then={() => "The nodes were asked to reload. The overview says what came of it."}
        />
        <Act
          label="Try one"
          {...order(it, "try_one")}
          says="Each worker gives it one message: one that waits, else the next that comes. If it is taken the circuit closes. A wait that {it.name} itself asked for is kept."
        />
        <Act
          label="Acknowledge"
          to="POST /admin/api/notes"
          body={({ why }) => ({ why: `${it.name}: ${why}` })}
          says="Your note stands on the overview, for whoever comes next."
        />{/if}
      <Act
        label="Drain at a rate"
        {...order(it, "drain")}
        fields={[
          { name: "rate", label: "Calls a second, of all nodes", type: "number", min: 1, value: it.order.rate ?? 10 },
        ]}
        says="{it.name} is called no faster until you take that back. Login codes go first."
      />
      {#if it.order.rate}<Act
          label="Full rate"
          {...order(it, "full_rate")}
          says="It is called as fast as is configured."
        />{/if}
      {#if it.order.diverted}<Act
          label="Take back"
          {...order(it, "take_back")}
          says="{it.name} gets its share of new messages again."
        />{:else if app.live.stand_ins[it.name]?.length}<Act
          label="Divert"
          {...order(it, "divert")}
          says="What waits for it and what follows goes through {app.live.stand_ins[it.name].join(
            ' or ',
          )}. What may have arrived stays here, so that nobody gets it twice.{paused
            ? ' While it is paused nothing moves: divert, then resume it.'
            : ''}"
        />{/if}
      {#if !paused}<Act
          label="Pause"
          to="POST /v1/pauses"
          body={({ why }) => ({ what: "provider", name: it.name, why })}
          says="It would hold up to {number(
            it.waiting,
          )} now, of all tenants, and all that follows but login codes and security alerts."
        />{/if}
    </div>
  </section>
{:else}<p class="empty">No provider is configured: everything goes to the outbox.</p>{/each}
<h2>Queues</h2>
<Table
  heads={["Name", "Lag", "State", "Action"]}
  rows={flows(app.live)}
  empty="No source or sink of events is configured."
>
  {#snippet row(it)}<td>{it.side} <b>{it.name}</b></td><td>{it.lag === null ? "not known" : number(it.lag)}</td><td>
      <Badge state={it.trouble ? "error" : it.paused ? "paused" : "running"} />
      {it.trouble}
    </td>
    <td>
      {#if it.side === "source"}<Act
          label={it.paused ? "Resume" : "Pause"}
          to="POST /v1/sources/{it.name}/{it.paused ? 'resume' : 'pause'}"
          says="While {it.name} is paused its events wait at the broker. It has to be a source of {app.owner}."
        />{/if}
    </td>{/snippet}
</Table>
<h2>Webhook endpoints</h2>
<Pages path="/v1/endpoints" heads={["Endpoint", "Failing since", "State"]} empty="None is registered in {app.owner}.">
  {#snippet row(it)}<td>{it.id}<small>{it.address}</small></td><td><Time at={it.failing_since} /></td><td>
      {#if it.disabled}<Badge tone="warn" text="disabled: {plain(it.disabled)}" />
        <Act
          label="Enable"
          to="POST /v1/endpoints/{it.id}/enable"
          says="What it has missed stays among the dead letters."
        />{:else}<Badge state="active" />{/if}
    </td>{/snippet}
</Pages>
