<script lang="ts">
  import { request } from "../../api/client";
  import { findNames } from "../../api/notifications";
  import ActionButton from "../../ui/ActionButton.svelte";
  import Card from "../../ui/Card.svelte";
  import type { Confirmation } from "../../ui/confirm.svelte";
  import { formatNumber, humanize, plural } from "../../ui/format";
  import Progress from "../../ui/Progress.svelte";
  import { Resource } from "../../ui/resource.svelte";
  import Stat from "../../ui/Stat.svelte";
  import StatusBadge from "../../ui/StatusBadge.svelte";
  import Time from "../../ui/Time.svelte";
  import { nameOf } from "../labels";
  import { isFinished, type Redrive } from "./redrives";

  let { redrive }: { redrive: Redrive } = $props();

  const RESULTS = new Map([
    ["safe", "Safe to send"],
    ["already", "Already accepted"],
    ["may_repeat", "May have arrived"],
    ["expired", "Expired"],
    ["over_cap", "Over a cap"],
    ["suppressed", "Suppressed"],
    ["impossible", "Cannot be sent"],
    ["at_most_once", "May have arrived; never sent twice"],
    ["login_code", "Login codes"],
    ["outdated", "Past their own expiry"],
    ["cancelled", "Cancelled"],
    ["replaced", "Replaced"],
    ["other_channel", "Left to another channel"],
  ]);

  const { id, by, state: status, frozen, redriven, already, left } = $derived(redrive);
  const isOfExpired = $derived(redrive.asked.kind === "expired");
  const noun = $derived(isOfExpired ? "expired message" : "dead letter");
  const names = new Resource(() => findNames([by]));
  const control = (verb: string, result: string) => (confirmation: Confirmation) =>
    request("POST", `/v1/redrives/${id}/${verb}`, confirmation).then(() => `The redrive was ${result}.`);
</script>

<Card title="Redrive of {formatNumber(frozen)} out of {plural(redrive.found, noun)}">
  {#snippet actions()}
    <StatusBadge state={status} label={status === "canary" ? "Trial sent" : undefined} />
    {#if !isFinished(redrive)}
      <ActionButton
        label="Abort"
        size="sm"
        description="Those that have not been redriven stay {noun}s."
        run={control("abort", "aborted")}
      />
    {/if}
    {#if status === "ready" && frozen}
      <ActionButton
        label="Start"
        size="sm"
        variant="primary"
        description="This redrives {plural(Math.min(frozen, redrive.asked.canary ?? Infinity), noun)} now."
        run={control("start", "started")}
      />
    {:else if status === "canary"}
      <ActionButton
        label="Send the rest"
        size="sm"
        variant="primary"
        description="Check first that the trial's messages were delivered."
        run={control("resume", "resumed")}
      />
    {/if}
  {/snippet}
  <div class="stats">
    {#each Object.entries(redrive.preview).filter(([, count]) => count) as [result, count] (result)}
      <Stat plain label={RESULTS.get(result) ?? humanize(result)} value={formatNumber(count)} />
    {/each}
  </div>
  <div class="stack" style:--gap="8px">
    <Progress label="Redrive progress" value={redriven + already + left} max={frozen} />
    <div class="row spread">
      <small>
        {formatNumber(redriven)} redriven, {formatNumber(already)} already handled, {formatNumber(left)} still {noun}s
      </small>
      <small>Created by {nameOf(names.value, by)}, <Time at={redrive.created_at} /></small>
    </div>
  </div>
</Card>
