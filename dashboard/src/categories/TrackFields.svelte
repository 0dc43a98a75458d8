<!-- What a category tracks. It follows its class until a box is changed. -->
<script lang="ts">
  import type { Tracked } from "../api/categories";
  import Button from "../ui/Button.svelte";
  import Checkbox from "../ui/Checkbox.svelte";
  import Fieldset from "../ui/Fieldset.svelte";

  interface Props {
    track?: Tracked[];
    /** Absent if the class can never be tracked. */
    ofClass?: Tracked[];
    error?: string;
  }
  let { track = $bindable(), ofClass, error }: Props = $props();

  const KINDS: Tracked[] = ["clicks", "opens"];
  const effective = $derived(track ?? ofClass ?? []);

  $effect(() => {
    if (!ofClass) track = undefined;
  });

  const toggle = (toggled: Tracked, isOn: boolean) =>
    (track = KINDS.filter((kind) => (kind === toggled ? isOn : effective.includes(kind))));
</script>

<Fieldset
  legend="Email tracking"
  hint={ofClass
    ? "Tracked links redirect through Belfry. Opens are only an estimate."
    : "Login codes and security messages are never tracked."}
  disabled={!ofClass}
  {error}
>
  <div class="row" style:column-gap="20px" style:min-height="28px">
    {#each KINDS as kind (kind)}
      <Checkbox label="Track {kind}" bind:checked={() => effective.includes(kind), (isOn) => toggle(kind, isOn)} />
    {/each}
    {#if track}<Button size="sm" onclick={() => (track = undefined)}>Follow the class</Button>
    {:else if ofClass}<small>As the class</small>{/if}
  </div>
</Fieldset>
