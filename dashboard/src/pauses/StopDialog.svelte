<!-- Counts what a target has not sent, and pauses or cancels it. Without `target`, the user chooses one. -->
<script lang="ts">
  import { untrack } from "svelte";
  import { toApiError } from "../api/errors";
  import { createPause, measureImpact, type NewPause, type PauseKind } from "../api/pauses";
  import { router } from "../shell/router.svelte";
  import Button from "../ui/Button.svelte";
  import Checkbox from "../ui/Checkbox.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import Field from "../ui/Field.svelte";
  import Modal from "../ui/Modal.svelte";
  import RadioCards from "../ui/RadioCards.svelte";
  import { refreshAll } from "../ui/resource.svelte";
  import Select from "../ui/Select.svelte";
  import { dismissToast, toast } from "../ui/toast.svelte";
  import ImpactSummary from "./ImpactSummary.svelte";
  import { nameOf } from "./labels";
  import { canCancel, pauseAndCancel, tryControl, type StopTarget } from "./stop";
  import TargetPicker from "./TargetPicker.svelte";

  const props: { target?: StopTarget; onclose: () => void } = $props();

  // These are fixed when the dialog opens, because the action may outlive it and the user may change tenant meanwhile.
  const { target, onclose } = untrack(() => ({ ...props }));
  const { owner, tenant } = router;
  dismissToast();

  const TYPING_DELAY_MS = 300;
  const MODES = [
    { value: "pause", label: "Pause", description: "Holds it until you resume. Messages can expire meanwhile." },
    {
      value: "cancel",
      label: "Cancel permanently",
      description: `Cancels its unsent messages and broadcasts in ${owner}, and pauses anything new. This cannot be undone.`,
    },
  ] as const;
  const DURATIONS = [
    { value: "", label: "When I resume it" },
    { value: "15", label: "After 15 minutes" },
    { value: "60", label: "After 1 hour" },
    { value: "1440", label: "After 24 hours" },
  ];

  let what = $state<PauseKind>(target?.what ?? "group");
  let name = $state(target?.name ?? "");
  let mode = $state<"cancel" | "pause">(target?.isPaused ? "cancel" : "pause");
  let forced = $state(target?.forced ?? false);
  let minutes = $state("");
  let why = $state("");
  let progress = $state("");
  let problem = $state("");
  let isOpen = true;

  const cancels = $derived(mode === "cancel" && canCancel(what));
  const pause: NewPause | undefined = $derived(
    what === "all" ? { what, tenant, forced } : name ? { what, name, tenant, forced } : undefined,
  );

  async function count(counted: NewPause) {
    if (!target) await new Promise((resolve) => setTimeout(resolve, TYPING_DELAY_MS));
    return counted === pause ? measureImpact(counted) : undefined;
  }

  const impact = $derived(pause && count(pause));

  /** Returns the report. It does not wait for the count, so that a slow store cannot delay the pause. */
  async function stop(chosen: NewPause): Promise<string> {
    const options = { why, owner };
    const counted = impact?.catch(() => undefined);
    const ownIds = target?.broadcastId ? [target.broadcastId] : [];
    if (cancels) {
      const findBroadcasts = async () => [...ownIds, ...((await counted)?.broadcasts.map(({ id }) => id) ?? [])];
      return pauseAndCancel({ ...chosen, why }, findBroadcasts, options, (text) => (progress = text));
    }
    const until = minutes ? new Date(Date.now() + Number(minutes) * 60_000).toISOString() : undefined;
    await createPause({ ...chosen, why, until }, options);
    // A broadcast with a group name of its own is not held by the pause.
    const { broadcasts = [], names } = (await counted) ?? {};
    for (const id of ownIds.filter((id) => !broadcasts.some((held) => held.id === id))) {
      await tryControl(id, "pause", options);
    }
    return `${target?.label ?? (chosen.name ? nameOf(chosen.name, names) : "Everything")} is paused.`;
  }

  async function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    if (!pause || progress) return;
    [progress, problem] = ["Working…", ""];
    try {
      toast(await stop(pause));
      if (isOpen) onclose();
    } catch (error) {
      [progress, problem] = ["", toApiError(error).message];
      if (!isOpen) toast(`Stopping failed: ${problem}`, "danger");
    }
    refreshAll();
  }

  $effect(() => () => (isOpen = false));
</script>

<Modal
  title={target ? `Stop ${target.label}` : "Pause or stop sending"}
  description="A pause applies to all environments of the tenant “{tenant}”."
  locked={!!progress}
  {onclose}
>
  <form class="stack" {onsubmit}>
    {#if !target}<TargetPicker bind:what bind:name />{/if}
    <div class="impact" aria-live="polite">
      {#await impact}
        <span class="muted">Counting…</span>
      {:then counted}
        {#if counted}
          <ImpactSummary impact={counted} isEstimate={what === "channel" || what === "provider"} />
          {#if target?.broadcastId && !counted.broadcasts.length}
            <small>
              This count leaves out the broadcast's own rows, because it has a custom group or an exempt class. They are
              stopped too.
            </small>
          {/if}
        {:else}<span class="muted">Enter a name to see how many messages are affected.</span>{/if}
      {:catch error}{toApiError(error).message}{/await}
    </div>
    {#if canCancel(what)}<RadioCards label="What to do" options={MODES} bind:value={mode} />{/if}
    <Checkbox label="Include login codes and security alerts" bind:checked={forced} />
    {#if !cancels}
      <Field label="End the pause">
        {#snippet children(control)}<Select {...control} options={DURATIONS} bind:value={minutes} />{/snippet}
      </Field>
    {/if}
    <Field label="Reason" hint="Recorded in the audit log." required maxlength={200} bind:value={why} />
    {#if problem}<ErrorState message={problem} />{/if}
    <div class="row end">
      <Button disabled={!!progress} onclick={onclose}>Back</Button>
      <Button type="submit" variant={cancels ? "danger-solid" : "primary"} busy={!!progress}>
        {progress || (cancels ? "Cancel unsent messages" : "Pause sending")}
      </Button>
    </div>
  </form>
</Modal>

<style>
  .impact {
    padding: 12px 14px;
    border-radius: 10px;
    background: var(--hover);
    font-size: var(--text-sm);
  }
</style>
