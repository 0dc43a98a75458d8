<script>
  import { call, signedIn } from "../app.svelte.js";
  let { problem } = $props();
  let token = $state(location.hash.match(/^#first\/(.+)/)?.[1]),
    byKey = $state(false);
  if (location.hash.startsWith("#first/")) history.replaceState(null, "", "/admin");

  function onsubmit(event) {
    event.preventDefault();
    const { key, ...given } = Object.fromEntries(new FormData(event.target));
    call("POST", "/admin/login", { bearer: key?.trim(), body: { ...given, first: byKey ? "key" : token } })
      .then(signedIn)
      .catch(
        (error) =>
          (problem =
            error.status === 401
              ? "The browser has not kept the cookie: open Belfry by its public https address."
              : error.message),
      );
  }
</script>

<main class="login">
  <form class="card" {onsubmit}>
    <h1>Belfry</h1>
    {#if token || byKey}<p>
        Choose an admin's name and a password of 12 characters or more. Test mails go to a name that is an address.
      </p>{/if}
    {#if byKey}<label>
        The first API key, or BELFRY_BOOTSTRAP_KEY<input name="key" type="password" required autocomplete="off" />
      </label>{/if}
    <label>Name<input name="name" required autocomplete="username" {@attach (it) => it.focus()} /></label>
    <label>
      Password<input
        name="password"
        type="password"
        required
        autocomplete={token || byKey ? "new-password" : "current-password"}
      />
    </label>
    {#if problem}<p class="card bad" role="alert">{problem}</p>{/if}
    <div class="row spread">
      <button class="primary">Sign in</button><button
        type="button"
        onclick={() => ([byKey, token] = [!byKey && !token])}
      >
        {byKey || token ? "I have a password" : "First time, or locked out?"}
      </button>
    </div>
  </form>
</main>
