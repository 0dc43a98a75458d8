<!-- Shows a dead event's message to an admin, who gives a reason for the audit log. -->
<script lang="ts">
  import { request } from "../../api/client";
  import type { DeadLetter } from "../../api/events";
  import ActionButton from "../../ui/ActionButton.svelte";
  import Button from "../../ui/Button.svelte";
  import type { Confirmation } from "../../ui/confirm.svelte";
  import Modal from "../../ui/Modal.svelte";

  let { letter }: { letter: DeadLetter } = $props();

  let event = $state.raw<DeadLetter["event"]>();

  async function read(confirmation: Confirmation): Promise<string> {
    ({ event } = await request<DeadLetter>("GET", `/v1/dead-letters/${letter.id}`, confirmation));
    if (!event) throw new Error("This event is not stored, because it is larger than 1 MiB or has expired.");
    return "";
  }

  const lines = (values: Record<string, string>) =>
    Object.entries(values)
      .map(([name, value]) => `${name}: ${value}`)
      .join("\n");
  const close = () => (event = undefined);
</script>

{#snippet fact(name: string, value?: string)}
  {#if value}<dt>{name}</dt>
    <dd>{value}</dd>{/if}
{/snippet}

<ActionButton
  permission="administer"
  label="Read"
  title="Read this event?"
  size="sm"
  description="An event can contain addresses and other personal data."
  run={read}
/>
{#if event}
  {const headers = $derived(lines(event.headers) || lines(event.attributes))}
  <Modal wide title="Event from {letter.source}" description={letter.reason} onclose={close}>
    <dl class="facts">
      {@render fact("Event id", letter.event_id)}
      {@render fact("Type", letter.event_type)}
      {@render fact("Subject", event.subject)}
      {@render fact("Message id", event.message_id)}
      {@render fact("Position", letter.position)}
    </dl>
    {#if headers}<b>Headers</b>
      <pre>{headers}</pre>{/if}
    <b>{event.body_base64 ? "Body, in base64" : "Body"}</b>
    <pre>{event.body_base64 ?? event.body}</pre>
    <div class="row"><Button onclick={close}>Close</Button></div>
  </Modal>
{/if}
