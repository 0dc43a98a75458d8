<script>
  import { app, link } from "../app.svelte.js";
  import { providers } from "../health.js";
  import { WAITING, ms, plain, span } from "../words.js";
  import Act from "./Act.svelte";
  import Badge from "./Badge.svelte";
  import Message from "./Message.svelte";
  import Time from "./Time.svelte";
  let { it, of } = $props();
  let message = $state.raw();
  const path = $derived(`POST /v1/deliveries/${it.id}`);
  // The send that stood on the screen at the click, whatever comes while the dialog is open.
  const after = (after_send) => () => ({ after_send });
  const seen = $derived(it.timeline.some((entry) => entry.receipt === "seen"));
  const truth = $derived({
    "Accepted by provider":
      ["accepted", "delivered"].includes(it.state) || it.timeline.some((entry) => entry.outcome === "accepted"),
    Delivered: it.state === "delivered" || seen,
    Seen: seen,
  });
  const names = $derived({
    all: null,
    channel: it.channel,
    provider: it.provider,
    class: of.class,
    template: of.template?.name,
    group: of.group,
  });
  const pauses = $derived(
    app.live.pauses.filter(
      (pause) => names[pause.what] === pause.name && (!pause.tenant || app.owner.startsWith(`${pause.tenant}/`)),
    ),
  );
  const provider = $derived(providers(app.live).find((one) => one.name === it.provider));

  function headline(entry) {
    const detail = entry.outcome ?? entry.deferred_for ?? entry.receipt ?? entry.resolution ?? entry.state;
    const lapse =
      entry.what === "lapsed" && (entry.may_have_sent ? "— the call may have been made" : "— no call was made");
    const found = entry.what === "looked_up" && (entry.found ? "— found" : "— not there");
    return [
      plain(entry.what),
      entry.attempt,
      detail && `— ${plain(detail)}`,
      entry.cap,
      lapse,
      found,
      entry.via && `via ${entry.via}`,
      entry.by && `by ${entry.by}`,
      entry.times && `(${entry.times} times)`,
    ]
      .filter(Boolean)
      .join(" ");
  }
</script>

<section class="card">
  <div class="row spread">
    <h2>{it.channel} to {it.address}</h2>
    <Badge state={it.state} />
  </div>
  <p class="reason">{it.reason}</p>
  <div class="row">
    {#each Object.entries(truth) as [level, is]}<Badge
        tone={is ? "good" : "none"}
        text="{level}: {is ? 'yes' : it.may_have_arrived && it.state !== 'bounced' ? 'not known' : 'no'}"
      />{/each}
  </div>
  {#if WAITING.includes(it.state)}<h3>Why it waits</h3>
    <ul>
      {#if ms(it.due_at) > app.live.now}<li>
          It is next looked at in {span(ms(it.due_at) - app.live.now)}, at <Time at={it.due_at} />.
        </li>{/if}
      {#each pauses as pause}<li><a href={link("stop")}>A pause stands on {pause.what} {pause.name}</a>.</li>{/each}
      {#if provider?.circuit && !provider.circuit.service}<li>
          <a href={link("providers")}>{it.provider} is stopped</a>: {provider.circuit.hint}.
        </li>{/if}
      {#if provider?.oldest > 5000}<li>The oldest for {it.provider} has been due for {span(provider.oldest)}.</li>{/if}
      <li>It expires at <Time at={it.expires_at} />.</li>
    </ul>{/if}
  <ol class="timeline">
    {#each it.timeline as entry}<li>
        <Time at={entry.at} />
        <div>
          <b>{headline(entry)}</b>{#if entry.until}<small>
              until <Time at={entry.until} />
            </small>{/if}{#if entry.text}<div>{entry.text}</div>{/if}{#if entry.into}<a
              href={link("notification", entry.into)}
            >
              The digest
            </a>{/if}
          {#if entry.worker}<small>
              {entry.worker} · fence {entry.fence}{"took_ms" in entry ? ` · ${span(entry.took_ms)}` : ""}
            </small>{/if}
        </div>
      </li>{/each}
  </ol>
  {#if it.timeline_left_out}<p class="faint">{it.timeline_left_out} entries in the middle are not kept.</p>{/if}
  <div class="row">
    {#if of.class !== "code"}
      {#if ["failed", "parked"].includes(it.state)}<Act
          label="Redrive"
          right="help"
          to="{path}/redrive"
          body={after(it.send)}
          says={it.may_have_arrived
            ? "It may have arrived already: this may be a second copy."
            : "Nobody has got it. It is tried again as the same message."}
        />{/if}
      {#if it.ended || it.state === "accepted"}<Act
          label="Send again"
          right="help"
          to="{path}/send-again"
          body={after(it.send)}
          says={it.may_have_arrived
            ? "This may be a second copy: it goes out as a new message."
            : "It goes out as a new message, where nothing forbids that."}
        />{:else}<span class="faint">It is already in flight, and cannot be sent again.</span>{/if}
      <Act
        label="Show what was sent"
        to="POST /admin/api/messages/{it.id}"
        says="It is somebody's own message, with their address."
        then={(told) => {
          message = told;
          return "";
        }}
      />{/if}
    {#if ["unknown", "parked"].includes(it.state)}<Act
        label="Resolve"
        right="help"
        to="{path}/resolve"
        body={(given) => given}
        fields={[{ name: "to", label: "It has", options: ["delivered", "failed"] }]}
        says="Say what you have found out. Nothing is sent."
      />{/if}
  </div>
  {#if message}<Message it={message} />{/if}
  <small>{[it.id, it.provider, it.provider_ref, `send ${it.send}`].filter(Boolean).join(" · ")}</small>
</section>
