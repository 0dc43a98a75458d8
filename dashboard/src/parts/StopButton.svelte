<!-- Pauses first, so that nothing leaves while the pages are cancelled. -->
<script>
  import { app, call } from "../app.svelte.js";
  import { number } from "../words.js";
  import Act from "./Act.svelte";
  let { what, name } = $props();

  const stop =
    (what, name) =>
    async ({ why, owner }, progress) => {
      await call("POST", "/v1/pauses", { why, owner, body: { what, name, why, tenant: owner.split("/")[0] } });
      const all = { cancelled: 0, in_flight: 0, out: 0 };
      let cursor;
      do {
        const page = await call("POST", "/v1/cancellations", {
          why,
          owner,
          body: { filter: { [what === "key" ? "asked_by" : what]: name }, why, cursor },
        });
        for (const kind in all) all[kind] += page[kind];
        progress(`${number(all.cancelled)} cancelled… keep this page open`);
        cursor = page.next_cursor;
      } while (cursor);
      return `${number(all.cancelled)} cancelled, ${number(all.in_flight)} in flight, ${number(all.out)} already out. The ${what} stays paused, but for login codes and security alerts. A corrected run needs new keys.`;
    };
</script>

<Act
  danger
  label="Stop {what} {name}"
  run={stop(what, name)}
  then={(said) => said}
  says="It is paused in all environments of this tenant, and all of it that waits in {app.owner} is cancelled. That cannot be undone."
/>
