<!-- A delivery's ids, and the worker, lease and fencing token of each attempt. -->
<script lang="ts">
  import type { Delivery } from "../../api/notifications";
  import CopyId from "../../ui/CopyId.svelte";
  import { formatDuration, humanize } from "../../ui/format";
  import Time from "../../ui/Time.svelte";

  let { delivery, leaseMs }: { delivery: Delivery; leaseMs: number } = $props();
</script>

<dl class="facts">
  <dt>Delivery id</dt>
  <dd><CopyId value={delivery.id} label="delivery id" /></dd>
  {#if delivery.provider_ref}
    <dt>Provider's message id</dt>
    <dd><CopyId value={delivery.provider_ref} label="provider's message id" /></dd>
  {/if}
  <dt>Send number</dt>
  <dd>{delivery.send}</dd>
  <dt>Expires</dt>
  <dd><Time at={delivery.expires_at} exact /></dd>
  {#each delivery.timeline?.filter(({ worker }) => worker) ?? [] as entry, index (index)}
    <dt>{entry.attempt ? `Attempt ${entry.attempt}` : entry.what === "lapsed" ? "Expired lease" : "Late result"}</dt>
    <dd>
      <code>{entry.worker}</code>
      <small>
        {[
          `lease ${formatDuration(leaseMs)}`,
          `fence ${entry.fence}`,
          entry.took_ms !== undefined && `took ${formatDuration(entry.took_ms)}`,
          entry.why && humanize(entry.why),
        ]
          .filter(Boolean)
          .join(" · ")}
      </small>
    </dd>
  {/each}
</dl>
