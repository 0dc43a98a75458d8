<!-- Says that a person gets no messages at all, since when and why. -->
<script lang="ts">
  import type { Block } from "../api/recipients";
  import ActionButton from "../ui/ActionButton.svelte";
  import ActorName from "../ui/ActorName.svelte";
  import Callout from "../ui/Callout.svelte";
  import Time from "../ui/Time.svelte";
  import { unblock } from "./block-actions";

  let { id, block }: { id: string; block: Block } = $props();
</script>

<Callout tone="danger" title="All messages to this person are blocked">
  <p>Nothing is sent on any channel, not even login codes or security alerts.</p>
  <p>Blocked since <Time at={block.since} exact /> by <ActorName id={block.by} />.</p>
  <p>{block.reason ? `Reason: ${block.reason}` : "The reason was erased with the person's data."}</p>
  {#snippet actions()}<ActionButton {...unblock(id)} permission="help" size="sm" />{/snippet}
</Callout>
