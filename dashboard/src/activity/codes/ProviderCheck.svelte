<!-- Whether the providers of a person's latest code work for others. -->
<script lang="ts">
  import type { Notification } from "../../api/notifications";
  import { providerStatuses } from "../../providers/status";
  import { live } from "../../shell/live.svelte";
  import { link } from "../../shell/router.svelte";
  import Callout from "../../ui/Callout.svelte";
  import Card from "../../ui/Card.svelte";
  import { formatNumber, plural } from "../../ui/format";
  import type { SmsReport } from "./lookup";

  let { latest, sms }: { latest: Notification; sms?: SmsReport } = $props();

  const providers = $derived(
    providerStatuses(live.snapshot).filter(({ name }) => latest.deliveries.some(({ provider }) => provider === name)),
  );
</script>

<Card title="Are others affected?">
  <div class="stack" style:--gap="8px">
    {#each providers as { name, circuit, accepted, calls } (name)}
      <Callout tone={circuit ? "danger" : "neutral"}>
        <a href={link("providers")}>{name}</a>
        {circuit
          ? `is stopped: ${circuit.hint}`
          : `accepted ${formatNumber(accepted)} of ${plural(calls, "call")} in the last 15 minutes`}.
      </Callout>
    {:else}<small>No provider was called for the latest code.</small>{/each}
    {#if sms}
      <Callout tone={sms.failingCount * 2 > sms.otherCount ? "danger" : sms.otherCount ? "success" : "neutral"}>
        {#if sms.otherCount}
          {sms.failingCount} of {sms.otherCount} SMS to other {sms.prefix}… numbers through {sms.provider} failed or are delayed.
        {:else}No other SMS went to a {sms.prefix}… number in the last hour.{/if}
      </Callout>
    {/if}
  </div>
  {#if sms}
    <dl class="facts">
      <dt>Number</dt>
      <dd>{sms.address}</dd>
      <dt>Country rule</dt>
      <dd>{sms.countryRule}</dd>
      <dt>Provider's response</dt>
      <dd>{sms.providerResponse ?? "–"}</dd>
    </dl>
  {/if}
</Card>
