<!-- Pauses first, so that nothing leaves while the pages are cancelled. What the pause lets through is not cancelled. -->
<script>
  import { app, call, wouldHold } from "../app.svelte.js";
  import { number } from "../words.js";
  import Act from "./Act.svelte";
  let { what, name } = $props();
  const URGENT = ["go on", "are stopped too"];

  const stop =
    (what, name) =>
    async ({ why, owner, body: { urgent } }, progress) => {
      const pause = { what, name, why, tenant: owner.split("/")[0], forced: urgent !== URGENT[0] };
      const { lets_through: spared } = await call("POST", "/v1/pauses", { why, owner, body: pause });
      const filter = { [what === "key" ? "asked_by" : what]: name, ...(spared.length && { except_classes: spared }) };
      const all = { cancelled: 0, in_flight: 0, out: 0 };
      let cursor;
      do {
        const page = await call("POST", "/v1/cancellations", { why, owner, body: { filter, why, cursor } });
        for (const kind in all) all[kind] += page[kind];
        progress(`${number(all.cancelled)} cancelled… keep this page open`);
        cursor = page.next_cursor;
      } while (cursor);
      return `${number(all.cancelled)} cancelled, ${number(all.in_flight)} in flight, ${number(all.out)} already out. The ${what} stays paused${spared.length ? `; the classes ${spared.join(" and ")} go on` : ""}. A corrected run needs new keys.`;
    };
</script>

<Act
  danger
  label="Stop {what} {name}"
  run={stop(what, name)}
  counts={wouldHold({ what, name, tenant: app.owner.split("/")[0] })}
  fields={[{ name: "urgent", label: "Login codes and security alerts", options: URGENT }]}
  then={(said) => said}
  says="It is paused in all environments of this tenant, and all of it that waits in {app.owner} is cancelled. That cannot be undone."
/>
