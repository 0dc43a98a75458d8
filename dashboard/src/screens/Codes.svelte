<script>
  import { app, call, link, search } from "../app.svelte.js";
  import { providers } from "../health.js";
  import Act from "../parts/Act.svelte";
  import Badge from "../parts/Badge.svelte";
  import Found from "../parts/Found.svelte";
  import Load from "../parts/Load.svelte";
  import Time from "../parts/Time.svelte";
  import { number } from "../words.js";
  let asked = $state.raw();

  async function read({ who, purpose }) {
    const pages = await Promise.all(
      [{ recipient: who }, { address: who }].map((filter) => search({ ...filter, class: "code" })),
    );
    const rows = pages.find((page) => page.data.length)?.data ?? [];
    const body = { recipient: rows[0]?.recipient ?? who, purpose };
    return { rows, body, status: rows.length && (await call("POST", "/v1/codes/status", { body })) };
  }
</script>

<form
  class="row"
  onsubmit={(event) => {
    event.preventDefault();
    asked = Object.fromEntries(new FormData(event.target));
  }}
>
  <label>
    Recipient, number or address<input
      name="who"
      required
      autocomplete="off"
      defaultValue={app.searched}
      {@attach (it) => it.focus()}
    />
  </label><label>Purpose<input name="purpose" required defaultValue="login" /></label><button class="primary">
    Look
  </button>
</form>
{#if asked}{#key asked}<Load from={() => read(asked)} every={5}>
      {#snippet children({ rows, body, status })}
        {#if status}<div class="halves">
            <section class="card">
              <div class="row spread">
                <h2>{body.recipient}, for “{body.purpose}”</h2>
                <Badge
                  tone={status.locked_until || status.capped_until ? "warn" : "good"}
                  text={status.locked_until ? "locked" : status.capped_until ? "asked too often" : "may ask"}
                />
              </div>
              <dl>
                <dt>Code valid until</dt>
                <dd><Time at={status.valid_until} /></dd>
                <dt>Tries left</dt>
                <dd>{status.tries_left}</dd>
                <dt>Locked until</dt>
                <dd><Time at={status.locked_until} /></dd>
                <dt>Capped until</dt>
                <dd><Time at={status.capped_until} /></dd>
              </dl>
              {#if status.locked_until || status.capped_until}<Act
                  label="Unlock"
                  right="help"
                  to="POST /v1/codes/unlock"
                  body={() => body}
                  says="Be sure who is asking: a lock is what stops somebody who guesses."
                />{/if}
            </section>
            <section class="card">
              <h2>Is it only them?</h2>
              {#each providers(app.live).filter( (it) => rows[0].deliveries.some((one) => one.provider === it.name) ) as it}<p>
                  <a href={link("providers")}>{it.name}</a>
                  {it.circuit
                    ? `is stopped: ${it.circuit.hint}`
                    : `accepted ${number(it.accepted)} of ${number(it.calls)} calls in 15 minutes`}.
                </p>{/each}
            </section>
          </div>{/if}
        <Found
          {rows}
          empty="No code was asked for in {app.owner}. Find shows the requests that were refused."
        />{/snippet}
    </Load>{/key}
{:else}<p class="empty">
    Says why somebody got no login code, or cannot use it. The code itself is shown to nobody.
  </p>{/if}
