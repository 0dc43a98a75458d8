<script lang="ts">
  import type { Delay } from "../../api/workflows";
  import Field from "../../ui/Field.svelte";
  import type { WorkingCopy } from "../editor/working-copy.svelte";
  import ChoiceField from "../fields/ChoiceField.svelte";
  import DataValueField from "../fields/DataValueField.svelte";
  import DurationField from "../fields/DurationField.svelte";
  import ScheduleField from "../fields/ScheduleField.svelte";

  let { copy, dataFields, delay }: { copy: WorkingCopy; dataFields: string[]; delay: string | Delay } = $props();

  const MODES = [
    { value: "duration", label: "For a fixed time", start: "1h" },
    { value: "local_time", label: "Until a local time", start: { local_time: "09:00" } },
    { value: "until", label: "Until a time in the data", start: { until: "" } },
  ];
  const OFFSETS = [
    { value: "before", label: "Before that time" },
    { value: "after", label: "After that time" },
  ];

  const fields = $derived<Delay>(typeof delay === "string" ? {} : delay);
  const mode = $derived(["until", "local_time"].find((name) => name in fields) ?? "duration");
  const offset = $derived(["before", "after"].find((name) => name in fields) ?? "");
  const timeOfDay = $derived(copy.optional("delay.local_time"));

  function setOffset(next: string) {
    const amount = fields.before ?? fields.after ?? "1h";
    copy.set({
      "delay.before": next === "before" ? amount : undefined,
      "delay.after": next === "after" ? amount : undefined,
    });
  }
</script>

<ChoiceField
  label="Wait"
  options={MODES}
  value={mode}
  error={typeof delay === "string" ? undefined : copy.errorAt("delay")}
  onchange={(next) => copy.set({ delay: MODES.find(({ value }) => value === next)?.start })}
/>
{#if mode === "until"}
  <DataValueField label="Time" suggestions={dataFields} {...copy.required("delay.until")} />
  <ChoiceField label="Continue" empty="At that time" options={OFFSETS} value={offset} onchange={setOffset} />
  {#if offset}<DurationField label="How long {offset}" {...copy.required(`delay.${offset}`)} />{/if}
  <Field
    label="Time of day"
    type="time"
    hint="Optional. Continues at this time on that day, in the recipient’s time zone."
    error={timeOfDay.error}
    value={timeOfDay.value.replace(/^\d:/, "0$&")}
    oninput={({ currentTarget }) => timeOfDay.onchange(currentTarget.value)}
  />
  <ChoiceField
    label="If that has already passed"
    empty="Continue at once"
    options={[{ value: "skip", label: "Skip the next step" }]}
    {...copy.optional("delay.if_past")}
  />
{:else if mode === "local_time"}
  <DurationField label="Wait at least" placeholder="No minimum" defaultUnit="d" {...copy.optional("delay.duration")} />
  <ScheduleField label="Continue" {...copy.required("delay.local_time")} />
{:else}<DurationField
    label="Duration"
    {...copy.required(typeof delay === "string" ? "delay" : "delay.duration")}
  />{/if}
