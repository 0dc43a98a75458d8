<script>
  import { link } from "../app.svelte.js";
  import Act from "../parts/Act.svelte";
  import Badge from "../parts/Badge.svelte";
  import Pages from "../parts/Pages.svelte";
  import Time from "../parts/Time.svelte";
  import { number } from "../words.js";
</script>

<h2>Broadcasts</h2>
<Pages
  path="/v1/broadcasts"
  every={3}
  heads={["Name", "State", "Rows", "Action"]}
  empty="None. “belfry broadcast” sends one message to a file of people."
>
  {#snippet row(it)}<td>{it.name ?? it.id}<small>{it.class} · <Time at={it.created_at} /></small></td><td>
      <Badge state={it.state} />
      {it.why}
    </td>
    <td>
      <progress aria-label="Progress" max={it.rows || 1} value={it.progress.walked}></progress><small>
        {number(it.progress.walked)} of {number(it.rows)} · {number(it.progress.refused)} refused
      </small>
    </td>
    <td>
      <div class="row">
        {#if it.state === "running"}<Act
            label="Pause"
            to="POST /v1/broadcasts/{it.id}/pause"
            says="No further row is taken."
          />{:else if it.state === "paused"}<Act
            label="Resume"
            to="POST /v1/broadcasts/{it.id}/resume"
            says="The rest goes out."
          />{/if}
        {#if !["done", "aborted"].includes(it.state)}<Act
            danger
            label="Abort"
            to="POST /v1/broadcasts/{it.id}/abort"
            says="It ends for good."
          />{/if}
      </div>
    </td>{/snippet}
</Pages>
<h2>Schedules</h2>
<Pages
  path="/v1/schedules"
  heads={["Name", "State", "Next", "Last", "Action"]}
  empty="None. “belfry schedules” sends something again and again."
>
  {#snippet row(it)}<td>{it.name}<small>{it.cron} · {it.time_zone}</small></td><td><Badge state={it.state} /></td><td>
      <Time at={it.next_runs[0]?.at} />
    </td>
    <td>
      {#if it.last_run?.notification}<a href={link("notification", it.last_run.notification.id)}>
          <Time at={it.last_run.at} />
        </a>{:else}{it.last_run?.outcome ?? "–"}{/if}
    </td>
    <td>
      {#if it.state !== "over"}<Act
          label={it.state === "paused" ? "Resume" : "Pause"}
          to="POST /v1/schedules/{it.name}/{it.state === 'paused' ? 'resume' : 'pause'}"
          says="Nothing is sent while {it.name} is paused."
        />{/if}
    </td>{/snippet}
</Pages>
<h2>Digests that gather</h2>
<Pages
  path="/admin/api/digests"
  every={10}
  heads={["To", "Items", "Goes out"]}
  empty="None. A class with “gather” sends what comes within a time as one message."
>
  {#snippet row(it)}<td>
      <a href={link("notification", it.first)}>{it.channel} to {it.address}</a><small>{it.class}</small>
    </td><td>{it.items}</td><td><Time at={it.until} /></td>{/snippet}
</Pages>
