<!-- One person in a simulation: what they do and when, and their profile. -->
<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import X from "@lucide/svelte/icons/x";
  import type { Definition } from "../../api/workflows";
  import Button from "../../ui/Button.svelte";
  import Disclosure from "../../ui/Disclosure.svelte";
  import Field from "../../ui/Field.svelte";
  import SelectField from "../../ui/SelectField.svelte";
  import { timeZones } from "../../ui/time-zones";
  import { capitalized } from "../../ui/types";
  import DataFields from "../data/DataFields.svelte";
  import { allSteps } from "../definition/tree";
  import ChoiceField from "../fields/ChoiceField.svelte";
  import DurationField from "../fields/DurationField.svelte";
  import SequenceField from "../fields/SequenceField.svelte";
  import { actionOptions, newAction, rowsOfAction, SEQUENCED_ACTIONS, type Person } from "./scenario";

  let {
    person = $bindable(),
    definition,
    onremove,
  }: { person: Person; definition: Definition; onremove?: () => void } = $props();

  const LEGENDS: Record<string, string> = {
    event: "Event data",
    trigger: "Data that differs",
    replace: "Data that differs",
    update: "New attributes",
  };
  const options = $derived(actionOptions(definition));
  const name = $derived(person.name || person.id);
</script>

<div class="box" role="group" aria-label={name}>
  <h3>
    {name}{#if !person.actions.length}<small>Does nothing after the trigger.</small>{/if}
  </h3>
  {#if onremove}<div class="corner">
      <Button size="sm" variant="ghost" icon={X} aria-label="Remove {name}" onclick={onremove} />
    </div>{/if}
  {#each person.actions as action, index (action)}
    {const legend = $derived(LEGENDS[action.what.replace(/ .*/, "")])}
    <div class="rule">
      <div class="stack" style:--gap="8px">
        <ChoiceField
          label="Action"
          {options}
          value={action.what}
          error={options.some(({ value }) => value === action.what)
            ? undefined
            : "Ignored, because the workflow no longer has this."}
          onchange={(what) => Object.assign(action, { what, rows: rowsOfAction(definition, what) })}
        />
        <DurationField
          label="Time after the trigger"
          placeholder="0"
          value={action.after}
          onchange={(after) => (action.after = after)}
        />
        {#if SEQUENCED_ACTIONS.includes(action.what)}<SequenceField bind:value={action.sequence} />{/if}
        {#if legend}<Disclosure label={legend} open={action.rows.length > 0}>
            <DataFields legend="Fields" bind:rows={action.rows} />
          </Disclosure>{/if}
      </div>
      <Button
        size="sm"
        variant="ghost"
        icon={X}
        aria-label="Remove action"
        onclick={() => person.actions.splice(index, 1)}
      />
    </div>
  {/each}
  <div>
    <Button size="sm" icon={Plus} onclick={() => person.actions.push(newAction(definition))}>Add action</Button>
  </div>
  {#if allSteps(definition).some(({ batch }) => batch?.windows)}
    <SelectField
      label="Chosen frequency"
      options={capitalized(["instant", "daily", "weekly"])}
      bind:value={person.frequency}
    />
  {/if}
  <Disclosure label="Profile and attributes">
    <div class="controls">
      <Field label="Name" bind:value={person.name} />
      <Field label="Locale" placeholder="e.g. de" bind:value={person.locale} />
    </div>
    <ChoiceField
      label="Time zone"
      empty="Unknown"
      options={timeZones()}
      value={person.zone}
      onchange={(zone) => (person.zone = zone)}
    />
    <DataFields legend="Attributes" bind:rows={person.attributes} />
  </Disclosure>
</div>

<style>
  .rule {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    gap: 2px;
  }
</style>
