<!-- Whether a class's email is tracked. -->
<script lang="ts">
  import { listAt, type Entry } from "../api/settings";
  import Switch from "../ui/Switch.svelte";
  import { changeEntry } from "./actions";

  const props: { entry: Entry; editable: boolean } = $props();

  const KINDS = ["opens", "clicks"];
  const SENSITIVE_BY_DEFAULT = ["code", "security"];

  /** Replaced by the result of a save, so that the next one need not wait for the screen to reload. */
  let entry = $derived(props.entry);
  let busy = $state(false);
  const tracked = $derived(listAt(entry, "track"));
  const disabled = $derived(!props.editable || !!entry.read_only_keys.track);

  async function toggle(toggled: string, isOn: boolean) {
    const track = KINDS.filter((kind) => (kind === toggled ? isOn : tracked.includes(kind)));
    const message = `New ${entry.name} email ${isOn ? "tracks" : "does not track"} ${toggled}.`;
    busy = true;
    entry = await changeEntry(entry, { track: track.length ? track : undefined }, message);
    busy = false;
  }
</script>

{#if entry.values.sensitive ?? SENSITIVE_BY_DEFAULT.includes(entry.name)}<small>Never tracked</small>
{:else}
  {#each KINDS as kind (kind)}
    <Switch
      label="Track {kind}"
      checked={tracked.includes(kind)}
      {disabled}
      {busy}
      onchange={(isOn) => toggle(kind, isOn)}
    />
  {/each}
{/if}
