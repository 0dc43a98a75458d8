<!-- The part of a provider's card where an admin edits it, tries it out and places it in its channel. -->
<script lang="ts">
  import { untrack } from "svelte";
  import { toApiError } from "../api/errors";
  import { checkProvider, publicUrl, type Entry, type Settings } from "../api/settings";
  import EntryProblem from "../configuration/EntryProblem.svelte";
  import PublicUrlButton from "../configuration/PublicUrlButton.svelte";
  import SettingDialog from "../configuration/SettingDialog.svelte";
  import { link } from "../shell/router.svelte";
  import Button from "../ui/Button.svelte";
  import Callout from "../ui/Callout.svelte";
  import { channelLabel, factsOf } from "../ui/channels";
  import CopyId from "../ui/CopyId.svelte";
  import { capitalize } from "../ui/format";
  import type { MenuEntry } from "../ui/types";
  import { deleteProvider, isUnused, moveTo, placementOf, takeOutOfChannel } from "./routing";
  import { sendTest, type SentTest } from "./test-message";
  import TestResult from "./TestResult.svelte";

  interface Props {
    settings: Settings;
    entry: Entry;
    /** The provider that was saved last, which is checked at once. */
    saved?: Entry;
  }

  let { settings, entry, saved = $bindable() }: Props = $props();

  let element = $state<HTMLElement>();
  let isEditing = $state(false);
  let checking = $state.raw<Promise<{ ok: boolean; detail: string }>>();
  let test = $state.raw<SentTest>();

  const form = $derived(settings.forms.find(({ kind }) => kind === entry.values.kind));
  const placement = $derived(placementOf(settings, entry));
  const channelOrigin = $derived(placement?.channel.read_only_keys.providers);
  const canChange = $derived(settings.editable && !entry.read_only);
  const canPlace = $derived(settings.editable && !channelOrigin);
  const takesReceipts = $derived(entry.channel === "email" || factsOf(entry.channel ?? "")?.usesPhone);

  /** A host or a URL at the start stays as it is. */
  const toSentence = (detail: string) => `${/^\w+ /.test(detail) ? capitalize(detail) : detail}.`;

  function check() {
    [checking, test] = [checkProvider(entry), undefined];
  }

  const onsent = (sent: SentTest) => ([checking, test] = [undefined, sent]);

  export const setupItems = (): MenuEntry[] => [
    !entry.problem && { label: "Send a test", button: "secondary", onselect: () => sendTest(entry, onsent) },
    canChange && form && { label: "Edit", onselect: () => (isEditing = true) },
    { label: "Check", onselect: check },
    canPlace &&
      placement &&
      placement.index > 0 && { label: "Move up", onselect: () => moveTo(placement, placement.index - 1) },
  ];

  export const removalItems = (): MenuEntry[] => [
    canPlace &&
      placement &&
      placement.index >= 0 && { label: "Take out of channel", onselect: () => takeOutOfChannel(placement) },
    canChange && !!entry.etag && { label: "Delete", danger: true, onselect: () => deleteProvider(entry, placement) },
  ];

  $effect(() => {
    if (saved?.name !== entry.name) return;
    saved = undefined;
    untrack(check);
    element?.scrollIntoView({ block: "nearest" });
  });
</script>

<div class="stack" bind:this={element}>
  <EntryProblem {entry} />
  {#if placement && isUnused(placement)}
    {const label = $derived(channelLabel(placement.channel.name))}
    <Callout tone="warning" title="No channel uses this provider">
      {#if channelOrigin}The providers of {label} are set by {channelOrigin}. Add it there.
      {:else if placement.order.length}{label} uses {placement.order.join(", then ")}. This one would come last.
      {:else}{label} has no provider, so its messages are not sent.{/if}
      {#snippet actions()}
        {#if canPlace}
          <Button size="sm" onclick={() => moveTo(placement, placement.order.length)}>Add to {label}</Button>
        {/if}
      {/snippet}
    </Callout>
  {/if}

  <dl class="facts">
    {#if entry.read_only}
      <dt>Set by</dt>
      <dd>{entry.read_only}, so it cannot be edited here</dd>
    {/if}
    {#if placement && placement.index >= 0 && placement.order.length > 1}
      {const { channel, order } = $derived(placement)}
      <dt>{channelLabel(channel.name)} uses</dt>
      <dd class="row">
        {order.join(", then ")}{channel.values.weights ? " (shared by weight)" : ""}
        {#if channelOrigin && channelOrigin !== entry.read_only}<small>Set by {channelOrigin}</small>{/if}
      </dd>
    {/if}
    {#if entry.vapid_public_key}
      <dt>Public key</dt>
      <dd>
        <CopyId value={entry.vapid_public_key} label="the public key" />
        <small>
          Your pages subscribe with it. To register the subscription with a recipient’s token, their site must be among
          the <a href={link("general")}>allowed origins</a>.
        </small>
      </dd>
    {/if}
    {#if takesReceipts}
      <dt>Receipt URL</dt>
      <dd class="row">
        {#if entry.receipt_url}
          <CopyId value={entry.receipt_url} label="the receipt URL" />
          {#if entry.channel === "email" && !entry.values.receipts && !entry.secrets.includes("receipts.secret")}
            <small>To use it, fill in Receipts in the provider’s settings.</small>
          {/if}
        {:else if !publicUrl(settings)}
          <span class="muted">Delivery receipts need the public URL.</span>
          <PublicUrlButton {settings} />
        {/if}
      </dd>
    {/if}
  </dl>

  <div role="status">
    {#if test}{#key test}<TestResult {...test} />{/key}
    {:else if checking}
      {#await checking}<Callout>Checking…</Callout>
      {:then { ok, detail }}
        <Callout tone={ok ? "success" : "danger"} title={ok ? "The check passed" : "The check failed"}>
          {toSentence(detail)}
        </Callout>
      {:catch error}<Callout tone="danger" title="The check could not be run">{toApiError(error).message}</Callout>
      {/await}
    {/if}
  </div>
</div>

{#if isEditing && form}
  <SettingDialog
    title="Edit {entry.name}"
    {settings}
    {entry}
    fields={form.fields}
    onsaved={(provider) => (saved = provider)}
    onclose={() => (isEditing = false)}
  />
{/if}

<style>
  .facts {
    align-items: baseline;
  }
  /* Stays in the page, so that screen readers announce what appears in it. */
  [role="status"]:not(:has(*)) {
    margin-top: calc(-1 * var(--gap));
  }
</style>
