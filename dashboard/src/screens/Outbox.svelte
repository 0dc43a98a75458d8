<!-- What would have been sent. The list is masked; opening a message is audited. -->
<script>
  import { app, call, get, link, may } from "../app.svelte.js";
  import Act from "../parts/Act.svelte";
  import Badge from "../parts/Badge.svelte";
  import Load from "../parts/Load.svelte";
  import Message from "../parts/Message.svelte";
  import Table from "../parts/Table.svelte";
  import Time from "../parts/Time.svelte";
  import { many } from "../words.js";
  const SWITCHES = {
    fail_next: "Fail for now",
    time_out_after_accept: "Take it, and lose the answer",
    crash_mid_send: "Take it, and let the worker die",
  };
  let opened = $state.raw();
  let known = [];

  // Messages may be large: only new ones are read.
  async function read() {
    const before = known;
    const [more, switches] = await Promise.all([
      get("/admin/api/outbox", { after: before[0]?.seq }),
      get("/v1/outbox/misbehaviour"),
    ]);
    if (known === before) known = [...more, ...before].slice(0, 100);
    return { rows: known.map((it) => ({ ...it, id: it.seq })), switches };
  }

  async function open(it) {
    opened = { it };
    const told = await call("POST", `/admin/api/outbox/${it.seq}`, { why: "opened in the outbox" }).catch((error) => ({
      message: { problem: error.message },
    }));
    if (opened?.it === it) opened = { it, ...told };
  }

  /** The same send key means that the same call was made again. */
  function copy(it, rows) {
    const copies = rows.filter((one) => one.send_key === it.send_key);
    return copies.length > 1 && `copy ${copies.length - copies.indexOf(it)} of ${copies.length}`;
  }
</script>

<Load from={read} every={2}>
  {#snippet children({ rows, switches })}
    {@const armed = Object.keys(SWITCHES).reduce((all, name) => all + switches[name], 0)}
    <div class="row spread">
      <span class="faint">What would have been sent in {app.owner}, had there been a provider: the newest 100.</span>
      <div class="row">
        {#if armed}<Badge tone="warn" text="misbehaves for {many(armed, 'call')}" />{/if}
        {#if switches.misbehave_allowed}<Act
            label="Misbehave"
            reason="to see what comes of it"
            to="PUT /v1/outbox/misbehaviour"
            says="For so many calls to this node's outbox, of any tenant. 0 ends it."
            fields={Object.entries(SWITCHES).map(([name, label]) => ({
              name,
              label,
              type: "number",
              min: 0,
              max: 1000,
              value: switches[name],
            }))}
            body={({ why, ...given }) => Object.fromEntries(Object.entries(given).map(([name, it]) => [name, +it]))}
          />{/if}
        {#if rows.length}<Act
            danger
            label="Empty it"
            to="DELETE /v1/outbox"
            says="All messages in the outbox of {app.owner} go. Their records stay."
            then={({ deleted }) => (([known, opened] = [[]]), `${many(deleted, "message")} deleted.`)}
          />{/if}
      </div>
    </div>
    {#if rows.length}<div class="split outbox">
        <Table heads={["When", "What"]} {rows}>
          {#snippet row(it)}<td>
              {#if may("operate") && !it.code}<button aria-pressed={opened?.it.seq === it.seq} onclick={() => open(it)}>
                  <Time at={it.at} />
                </button>{:else}<a href={link("notification", it.notification)}><Time at={it.at} /></a>{/if}
            </td>
            <td>
              {it.what ?? "its record is gone"}
              {#if copy(it, rows)}<Badge tone="warn" text={copy(it, rows)} />{/if}
              {#if it.code}<Badge text="never shown" />{/if}<small>{it.channel} to {it.to}</small>
            </td>{/snippet}
        </Table>
        {#if opened}{#key opened.it}<section class="card" {@attach (it) => it.scrollIntoView({ block: "nearest" })}>
              <div class="row spread">
                <h2>{opened.it.channel} to {opened.to ?? opened.it.to}</h2>
                <a href={link("notification", opened.it.notification)}>Its timeline</a>
              </div>
              {#if opened.message}<Message it={opened.message} />{:else}<p aria-busy="true">Loading…</p>{/if}
            </section>{/key}{:else}<p class="empty">
            {may("operate") ? "Choose a message. Opening it is audited." : "Your role sees no messages."}
            Login codes are shown to no user: <a href="/admin/outbox">the page for developers</a> takes an API key.
          </p>{/if}
      </div>{:else}<p class="empty">
        Nothing yet. Channels without a provider, and all of the environment “test”, end here. Try <code>
          belfry send
        </code>.
      </p>{/if}
  {/snippet}
</Load>
