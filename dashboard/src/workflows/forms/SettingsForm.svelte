<script lang="ts">
  import Field from "../../ui/Field.svelte";
  import { timeZones } from "../../ui/time-zones";
  import type { Catalog } from "../editor/catalog.svelte";
  import type { WorkingCopy } from "../editor/working-copy.svelte";
  import ChoiceField from "../fields/ChoiceField.svelte";
  import TextField from "../fields/TextField.svelte";
  import ClassFields from "./ClassFields.svelte";

  let { copy, catalog }: { copy: WorkingCopy; catalog: Catalog } = $props();
  const description = $derived(copy.optional("description"));

  const ON_CANCEL = [
    { value: "false", label: "Stop them too" },
    { value: "true", label: "Still send them" },
  ];
  const keepsMessages = $derived(copy.definition.keep_messages);

  const splitEvents = (text: string) => text.split(/[\s,]+/).filter(Boolean);
  /** Kept as it is typed, with a trailing comma. */
  let typedExits = $state("");
  const exits = $derived((copy.definition.exit_on ?? []).join(", "));

  function setExits(text: string) {
    typedExits = text;
    const events = splitEvents(text);
    copy.set({ exit_on: events.length ? events : undefined });
  }
</script>

<Field label="Description" error={description.error}>
  {#snippet children(control)}<textarea
      {...control}
      rows="3"
      bind:value={() => description.value, (text) => description.onchange(text)}></textarea>{/snippet}
</Field>
<ClassFields {copy} {catalog} />
<ChoiceField
  label="Time zone"
  hint="For recipients whose own is unknown."
  empty="UTC"
  options={timeZones()}
  {...copy.optional("zone")}
/>
<ChoiceField
  label="Unsent messages of a cancelled run"
  hint="Messages can be waiting for quiet hours, a cap or a retry. Keep them if one is a receipt."
  empty={keepsMessages === undefined ? "Stop them only for reminders" : undefined}
  options={ON_CANCEL}
  value={String(keepsMessages ?? "")}
  error={copy.errorAt("keep_messages")}
  onchange={(value) => copy.set({ keep_messages: value ? value === "true" : undefined })}
/>
<TextField
  label="End on events"
  placeholder="e.g. upgraded, cancelled"
  hint="Each ends the recipient’s run at any step, and cancels its unsent messages."
  value={splitEvents(typedExits).join(", ") === exits ? typedExits : exits}
  error={copy.errorAt("exit_on")}
  onchange={setExits}
/>
