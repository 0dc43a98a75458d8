<!-- Asks for the kind of a new provider, and then for its settings. -->
<script lang="ts">
  import { emptyEntry, entryNamed, listAt, type Entry, type Form, type Settings } from "../api/settings";
  import SettingDialog from "../configuration/SettingDialog.svelte";
  import Button from "../ui/Button.svelte";
  import ChannelIcon from "../ui/ChannelIcon.svelte";
  import { CHANNEL_GROUPS, channelLabel, groupOf } from "../ui/channels";
  import Modal from "../ui/Modal.svelte";

  interface Props {
    settings: Settings;
    onsaved: (entry: Entry) => void;
    onclose: () => void;
  }

  let { settings, onsaved, onclose }: Props = $props();
  let chosen = $state.raw<Form>();

  const groups = $derived(
    CHANNEL_GROUPS.map((group) => ({
      group,
      forms: settings.forms.filter(({ channel }) => channel && groupOf(channel) === group),
    })).filter(({ forms }) => forms.length),
  );

  /** Email providers that fail over to each other must have the same sender. */
  function senderOf({ channel }: Form): unknown {
    const [first = ""] = listAt(entryNamed(settings, "channels", "email"), "providers");
    return channel === "email" ? entryNamed(settings, "providers", first).values.from : undefined;
  }

  /** Without the channel, which the heading names. */
  const shortTitle = ({ title }: Form) => title.replace(/^\w+ (through|over) /, "");
</script>

{#if chosen}
  {const { kind = "", title, fields } = $derived(chosen)}
  <SettingDialog
    {title}
    {settings}
    {fields}
    entry={{ ...emptyEntry("providers"), stored: { kind, from: senderOf(chosen) } }}
    suggestName={() => kind}
    {onsaved}
    {onclose}
  />
{:else}
  <Modal title="Add provider" description="Choose the service that delivers your messages." wide {onclose}>
    {#each groups as { group, forms } (group)}
      <div class="group" role="group" aria-label={channelLabel(group)}>
        <h3><ChannelIcon channel={group} labelled /></h3>
        <div class="row">
          {#each forms as form (form.kind)}
            <Button onclick={() => (chosen = form)}>{shortTitle(form)}</Button>
          {/each}
        </div>
      </div>
    {/each}
    <div class="row end"><Button onclick={onclose}>Cancel</Button></div>
  </Modal>
{/if}

<style>
  .group {
    display: grid;
    grid-template-columns: 110px minmax(0, 1fr);
    gap: 8px;
    @media (max-width: 600px) {
      grid-template-columns: minmax(0, 1fr);
    }
  }
  h3 {
    padding-top: 5px;
    font-size: var(--text-sm);
  }
</style>
