<!-- The caps that the notifications of `rows` come under, as they stand. `address`: what they were found by. -->
<script>
  import { call } from "../app.svelte.js";
  import Act from "./Act.svelte";
  import Badge from "./Badge.svelte";
  import Load from "./Load.svelte";
  import Table from "./Table.svelte";
  import Time from "./Time.svelte";
  let { rows, address } = $props();

  // One of each kind is enough: its fellows come under the same caps.
  function read() {
    const kinds = rows.flatMap((of) =>
      of.deliveries.map((it) => [[of.class, of.template?.name, of.scope, it.channel, it.address].join(), it.id]),
    );
    const deliveries = [...new Map(kinds).values()].slice(0, 20);
    return call("POST", "/admin/api/caps", { body: { deliveries, address } });
  }
</script>

<h2>Caps in use</h2>
<Load from={read}>
  {#snippet children({ data })}<Table
      heads={["Cap", "Used", "Opens", "Action"]}
      rows={data.filter((it) => it.places)}
      empty="No cap has counted anything of theirs."
    >
      {#snippet row(it)}<td>{it.cap}<small>of {it.of}</small></td><td>
          <progress aria-label="Used" max={it.limit} value={it.places}></progress><small>
            {it.places} of {it.limit} in {it.window}
          </small>
        </td><td>
          {#if it.opens}<Badge tone="warn" text="full" /><small>until <Time at={it.opens} /></small>{:else}<Badge
              tone="good"
              text="has room"
            />{/if}
        </td><td>
          {#if it.opens}<Act
              label="Lift once"
              right="help"
              to="POST /admin/api/caps/lift"
              body={() => ({ name: it.cap, deliveries: [it.delivery], address })}
              says="One more message may go to {it.of}. {it.then === 'defer'
                ? 'What waits for it goes within five minutes.'
                : 'What was suppressed stays so: it has to be asked for again.'}"
            />{/if}
        </td>{/snippet}
    </Table>{/snippet}
</Load>
