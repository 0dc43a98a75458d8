<!-- What is paused, and what is sending now and can be stopped. -->
<script lang="ts">
  import CirclePause from "@lucide/svelte/icons/circle-pause";
  import { live } from "../shell/live.svelte";
  import { router } from "../shell/router.svelte";
  import Badge from "../ui/Badge.svelte";
  import Button from "../ui/Button.svelte";
  import Card from "../ui/Card.svelte";
  import { formatNumber, plural } from "../ui/format";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Progress from "../ui/Progress.svelte";
  import Table from "../ui/Table.svelte";
  import { ACTIONS_COLUMN } from "../ui/types";
  import ActivePauses from "./ActivePauses.svelte";
  import { findSources, type Source } from "./sources";
  import type { StopTarget } from "./stop";
  import StopDialog from "./StopDialog.svelte";
  import Subject from "./Subject.svelte";

  let dialog = $state.raw<{ target?: StopTarget }>();

  const isPaused = ({ what, name, broadcast }: Source) =>
    broadcast?.state === "paused" ||
    live.snapshot.pauses.some(
      (pause) => pause.what === what && pause.name === name && (pause.tenant ?? router.tenant) === router.tenant,
    );
</script>

<PageHeader
  description="Hold or cancel messages that should not go out. Login codes and security alerts continue unless you include them."
>
  {#snippet actions()}
    <Button permission="operate" variant="primary" icon={CirclePause} onclick={() => (dialog = {})}>New pause</Button>
  {/snippet}
</PageHeader>
<Card title="Active pauses" plain><ActivePauses onstop={(target) => (dialog = { target })} /></Card>
<Card title="Sending now" hint="Unfinished broadcasts, and the sources of the latest notifications." plain>
  <!-- It is not polled, so that a row does not move just as someone clicks it. -->
  <Load from={findSources}>
    {#snippet children({ sources, sampled })}
      <Table
        label="Sending now"
        columns={[
          "Source",
          { label: "Volume", width: "34%" },
          { label: "Status", hideLabel: true, width: "1%" },
          ACTIONS_COLUMN,
        ]}
        rows={sources}
        key={({ what, name }) => `${what}/${name}`}
        empty="No broadcast is running, and no recent notification has a group, a template or an API key"
      >
        {#snippet row(source)}
          {const { what, name, label, count, broadcast } = $derived(source)}
          <td><Subject {what} {name} {label} /></td>
          <td>
            <div class="stack" style:--gap="4px" style:max-width="220px">
              {#if broadcast}
                {const { walked, left } = $derived(broadcast.progress)}
                {plural(left, "row")} still to send
                <Progress label="Progress of {label}" value={walked} max={walked + left} />
              {:else}
                {formatNumber(count)} of the latest {formatNumber(sampled)}
                <Progress label="Share of {label}" value={count} max={sampled} tone="neutral" />
              {/if}
            </div>
          </td>
          <td>
            {#if isPaused(source)}<Badge tone="warning">Paused</Badge>{:else if source.isRevoked}<Badge>
                Revoked
              </Badge>{/if}
          </td>
          <td>
            <Button
              permission="operate"
              size="sm"
              aria-label="Stop {label}"
              onclick={() => (dialog = { target: source })}
            >
              Stop…
            </Button>
          </td>
        {/snippet}
      </Table>
    {/snippet}
  </Load>
</Card>
{#if dialog}<StopDialog target={dialog.target} onclose={() => (dialog = undefined)} />{/if}
