<!-- Of an action: `to` is a method and a path, with `body`; or `run` does it. One key for however often it is confirmed. -->
<script>
  import { app, call, freshKey } from "../app.svelte.js";
  let { asking } = $props();
  // Whose it is stays as it was shown, wherever the browser goes while it works.
  const [key, owner] = [freshKey(), app.owner];
  let busy = $state(""),
    problem = $state("");

  async function onsubmit(event) {
    event.preventDefault();
    const { why = asking.reason, ...given } = Object.fromEntries(
      [...new FormData(event.target)].filter(([, value]) => value),
    );
    const body = asking.body ? asking.body({ why, ...given }) : asking.fields && given;
    const { label, to, then, run = (asked) => call(...to.split(" "), asked) } = asking;
    const own = app.asking;
    [busy, problem] = ["Working…", ""];
    try {
      const told = await run({ why, key, body, owner }, (progress) => (busy = progress));
      app.said = then?.(told) ?? `${label}: done.`;
      if (app.asking === own) app.asking = null;
    } catch (error) {
      [busy, problem] = ["", error.message];
      if (app.asking !== own) app.said = `${label} has failed: ${error.message}`;
    }
    app.version++;
  }
</script>

<dialog
  {@attach (it) => it.showModal()}
  onclose={() => (app.asking = null)}
  oncancel={(event) => busy && event.preventDefault()}
  aria-label={asking.label}
>
  <form {onsubmit}>
    <h2>{asking.label}</h2>
    <p>{asking.says}</p>
    {#if asking.counts}<p aria-live="polite">
        <b>{#await asking.counts()}Counting…{:then words}{words}{:catch error}{error.message}{/await}</b>
      </p>{/if}
    {#each asking.fields ?? [] as { label, options, optional, ...field }}<label>
        {label}{#if options}<select {...field}>
            {#each options as option}<option>{option}</option>{/each}
          </select>{:else}<input required={!optional} autocomplete="off" {...field} />{/if}
      </label>{/each}
    {#if !asking.reason}<label>
        Why? It is kept in the audit.<input name="why" required maxlength="200" autocomplete="off" />
      </label>{/if}
    {#if problem}<p class="card bad" role="alert">{problem}</p>{/if}
    <div class="row">
      <button class="primary" disabled={!!busy}>{busy || asking.label}</button><button
        type="button"
        disabled={!!busy}
        onclick={(event) => event.target.closest("dialog").close()}
      >
        Back
      </button>
    </div>
  </form>
</dialog>
