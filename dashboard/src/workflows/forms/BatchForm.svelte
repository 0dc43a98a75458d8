<script lang="ts">
  import type { Batch } from "../../api/workflows";
  import Checkbox from "../../ui/Checkbox.svelte";
  import { stepsBefore } from "../definition/tree";
  import type { WorkingCopy } from "../editor/working-copy.svelte";
  import ChoiceField from "../fields/ChoiceField.svelte";
  import ConditionField from "../fields/ConditionField.svelte";
  import DataValueField from "../fields/DataValueField.svelte";
  import ScheduleField from "../fields/ScheduleField.svelte";
  import type { Subject } from "../fields/subjects";
  import TextField from "../fields/TextField.svelte";

  let {
    copy,
    subjects,
    dataFields,
    batch,
  }: { copy: WorkingCopy; subjects: Subject[]; dataFields: string[]; batch: Batch } = $props();

  const MODES = [
    { value: "daily,weekly", label: "Each person’s choice: instant, daily or weekly" },
    { value: "daily", label: "Each person’s choice: instant or daily" },
    { value: "weekly", label: "Each person’s choice: instant or weekly" },
  ];
  const DEFAULT_WINDOWS: Record<string, string> = { daily: "08:00", weekly: "0 8 * * mon" };

  const frequencies = $derived(Object.keys(batch.windows ?? {}).sort());
  const canRebatch = $derived(stepsBefore(copy.definition, copy.selected?.path ?? []).some((step) => step.batch));

  const setWindows = (windows: object) => copy.set({ "batch.window": undefined, "batch.windows": windows });

  function onchange(mode: string) {
    const windows: Record<string, string> = { ...DEFAULT_WINDOWS, ...batch.windows };
    if (mode) setWindows(Object.fromEntries(mode.split(",").map((name) => [name, windows[name]])));
    else copy.set({ "batch.window": batch.windows?.daily ?? batch.windows?.weekly, "batch.windows": undefined });
  }
</script>

<ChoiceField
  label="Frequency"
  empty="The same for everyone"
  options={MODES}
  value={frequencies.join()}
  error={copy.errorAt("batch.windows") ?? copy.errorAt("batch")}
  {onchange}
/>
{#each frequencies as name (name)}
  <div class="box">
    <ScheduleField
      label="Close the {name} batch"
      allowsDuration
      {...copy.required(`batch.windows.${name}`)}
      onchange={(window) => setWindows({ ...batch.windows, [name]: window })}
    />
  </div>
{:else}<ScheduleField label="Close the batch" allowsDuration {...copy.required("batch.window")} />{/each}
<DataValueField
  label="Separately for each"
  hint="Without it, a recipient has one batch."
  suggestions={dataFields}
  {...copy.optional("batch.key")}
/>
<TextField
  label="Maximum items"
  hint="A full batch closes at once. The default is 100, or 1,000 if it closes at a set time."
  {...copy.number("batch.max_items")}
/>
<ConditionField
  label="Drop an item if"
  hint="Checked when the batch closes."
  {subjects}
  {...copy.optional("batch.drop_if")}
/>
<Checkbox
  label="Drop the items of muted topics"
  bind:checked={() => !!batch.drop_muted, (drops) => copy.set({ "batch.drop_muted": drops || undefined })}
/>
{#if canRebatch || batch.rebatch !== undefined}
  <Checkbox
    label="Also batch what a conditional batch has merged"
    bind:checked={
      () => batch.rebatch ?? !!batch.windows,
      (rebatch) => copy.set({ "batch.rebatch": rebatch === !!batch.windows ? undefined : rebatch })
    }
  />
{/if}
