<script>
  import { call, get, signedIn } from "../app.svelte.js";
  let { problem } = $props();
  let token = $state(location.hash.match(/^#first\/(.+)/)?.[1]),
    byKey = $state(false);
  const REFUSALS = new Map([
    ["state", "That took too long, or began in another browser or at another address of Belfry. Try again."],
    ["declined", "The identity provider has not signed you in."],
    [
      "provider",
      "The identity provider does not answer as it should. Try again; an admin finds the cause in the audit.",
    ],
    ["name", "The identity provider gives no verified name for you. An admin finds more in the audit."],
    ["role", "You have no role here. Ask to be put into one of Belfry's groups at the identity provider."],
    ["taken", "Another user has your name, or there are too many. Ask an admin."],
    ["store", "The store does not answer. Try again."],
  ]);
  let refused = $state(REFUSALS.get(location.hash.match(/^#refused\/(.+)/)?.[1])),
    oidc = $state();
  get("/admin/login").then(
    (offered) => (oidc = offered.oidc),
    () => {},
  );
  if (/^#(first|refused)\//.test(location.hash)) history.replaceState(null, "", "/admin");

  function onsubmit(event) {
    event.preventDefault();
    refused = "";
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
    {#if refused}<p class="card bad" role="alert">{refused}</p>{/if}
    {#if oidc && !token && !byKey}<a
        class="sso primary"
        href="/admin/oidc/start"
        onclick={() => (sessionStorage.wanted = location.hash.slice(1))}
      >
        Sign in with {oidc}
      </a>
      <p class="faint">Or with a password:</p>{/if}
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
      <button class={{ primary: !oidc || token || byKey }}>Sign in</button><button
        type="button"
        onclick={() => ([byKey, token] = [!byKey && !token])}
      >
        {byKey || token ? "I have a password" : "First time, or locked out?"}
      </button>
    </div>
  </form>
</main>
