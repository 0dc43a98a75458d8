<!-- Whether a person can request and use a code, and what support staff can do about it. -->
<script lang="ts">
  import { request } from "../../api/client";
  import type { Notification } from "../../api/notifications";
  import { live } from "../../shell/live.svelte";
  import ActionButton from "../../ui/ActionButton.svelte";
  import Badge from "../../ui/Badge.svelte";
  import Card from "../../ui/Card.svelte";
  import { channelLabel, groupOf, groupsWhere } from "../../ui/channels";
  import type { Action } from "../../ui/confirm.svelte";
  import Time from "../../ui/Time.svelte";
  import type { CodeHolder, CodeStatus } from "./lookup";

  interface Props {
    holder: CodeHolder;
    status: CodeStatus;
    latest: Notification;
    isBlocked: boolean;
  }

  let { holder, status, latest, isBlocked }: Props = $props();

  const wasTried = (name: string) =>
    latest.deliveries.some(({ channel, attempts }) => groupOf(channel) === name && attempts);

  /** The channels that have a provider. Those that have been tried are last. */
  const channels = $derived(
    groupsWhere(({ sendsLoginCodes }) => sendsLoginCodes)
      .filter((name) => Object.values(live.snapshot.providers).map(groupOf).includes(name))
      .sort((a, b) => Number(wasTried(a)) - Number(wasTried(b))),
  );

  const post =
    (path: string, holder: CodeHolder): Action["run"] =>
    (confirmation, values) =>
      request("POST", path, { ...confirmation, body: { ...holder, ...values } });
</script>

<Card title="{holder.recipient}, for “{holder.purpose}”">
  {#snippet actions()}
    {#if isBlocked}
      <Badge tone="danger">Gets no codes</Badge>
    {:else}
      <Badge tone={status.locked_until || status.capped_until ? "warning" : "success"}>
        {status.locked_until ? "Locked" : status.capped_until ? "Too many requests" : "Can request a code"}
      </Badge>
    {/if}
  {/snippet}
  <dl class="facts">
    <dt>Code valid until</dt>
    <dd><Time at={status.valid_until} exact /></dd>
    <dt>Attempts left</dt>
    <dd>{status.tries_left}</dd>
    <dt>Locked until</dt>
    <dd><Time at={status.locked_until} exact /></dd>
    <dt>No new code until</dt>
    <dd><Time at={status.capped_until} exact /></dd>
  </dl>
  <div class="row">
    {#if status.locked_until}
      <ActionButton
        label="Unlock"
        permission="help"
        size="sm"
        description="Verify who is asking first. The lock is what stops someone who is guessing codes."
        run={post("/v1/codes/unlock", holder)}
      />
    {/if}
    {#if status.capped_until}
      <ActionButton
        label="Allow one more"
        permission="help"
        size="sm"
        description="They can request one more code. Their remaining attempts do not change."
        run={post("/admin/api/codes/lift", holder)}
      />
    {/if}
    {#if status.valid_until && channels.length}
      <ActionButton
        label="Send by another channel"
        permission="help"
        size="sm"
        description="The code goes to the stored address or devices of {holder.recipient}. Do not use this for a code that verifies an address, because it would verify the wrong one."
        fields={[
          {
            name: "channel",
            label: "Channel",
            options: channels.map((value) => ({ value, label: channelLabel(value) })),
          },
        ]}
        run={post("/admin/api/codes/send", holder)}
      />
    {/if}
  </div>
</Card>
