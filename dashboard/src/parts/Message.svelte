<!-- As its recipient sees it. A mail's frame runs nothing, and the page's policy lets it fetch nothing. -->
<script>
  import { many } from "../words.js";
  let { it } = $props();
  function banner(payload) {
    const push = JSON.parse(payload);
    const alert = push.aps?.alert ?? push.notification ?? push;
    return typeof alert === "string" ? { body: alert } : alert;
  }
</script>

{#if it.problem}<p class="card bad">{it.problem}</p>
{:else if it.kind === "email"}
  <dl>
    <dt>To</dt>
    <dd>{it.to.map((one) => one.email).join(", ")}</dd>
    <dt>Subject</dt>
    <dd><b>{it.subject}</b></dd>
    {#each it.attachments ?? [] as one}<dt>Attached</dt>
      <dd>{one.filename}</dd>{/each}
  </dl>
  {#if it.html}<iframe sandbox="" title="The mail" srcdoc={it.html}></iframe>{/if}
  <details open={!it.html}>
    <summary>As text</summary>
    <pre>{it.text}</pre>
  </details>
{:else if it.payload}<div class="lock"><div><b>{banner(it.payload).title}</b><br />{banner(it.payload).body}</div></div>
  <details>
    <summary>Payload</summary>
    <pre>{it.payload}</pre>
  </details>
{:else if it.text}<p class="bubble">{it.text}</p>
  {#if it.segments}<small>{many(it.segments, "segment")}</small>{/if}
{:else}<pre>{it.body}</pre>{/if}
