<!-- The settings that most broadcasts leave alone. They start expanded if one of them is set. -->
<script lang="ts">
  import { untrack } from "svelte";
  import Card from "../ui/Card.svelte";
  import Disclosure from "../ui/Disclosure.svelte";
  import Field from "../ui/Field.svelte";
  import SelectField from "../ui/SelectField.svelte";
  import { emptyForm, parseData, takesApp, type BroadcastForm } from "./form";

  interface Props {
    form: BroadcastForm;
    classes: string[];
    /** The class of the chosen category. */
    fixedClass?: string;
  }

  let { form = $bindable(), classes, fixedClass }: Props = $props();

  const NAMES = ["class", "canary", "rowsPerMinute", "app", "data"] as const;
  let open = $state(untrack(() => NAMES.some((name) => form[name] !== emptyForm()[name])));
</script>

<Disclosure label="Advanced" bind:open>
  <div class="split">
    <Card label="Advanced message settings">
      {#if takesApp(form.channels)}
        <Field
          label="App (optional)"
          placeholder="All apps"
          hint="Pushes and inbox messages go only to this app, such as com.example.shop."
          bind:value={form.app}
        />
      {/if}
      <SelectField
        label="Class"
        required
        disabled={!!fixedClass}
        options={classes}
        bind:value={() => fixedClass ?? form.class, (name = "") => (form.class = name)}
      />
      {#if !form.plain}
        <Field
          label="Data for all rows (optional)"
          hint="A JSON object. A row's own columns take precedence."
          error={parseData(form.data) === null ? "This is not a valid JSON object." : undefined}
        >
          {#snippet children(control)}
            <textarea
              {...control}
              class="mono"
              rows="3"
              spellcheck="false"
              placeholder={'{ "ends": "30 April" }'}
              bind:value={form.data}></textarea>
          {/snippet}
        </Field>
      {/if}
    </Card>
    <Card label="Pace">
      <Field
        label="Trial size"
        hint="Pauses after this many rows, so that you can check them before the rest goes out."
        type="number"
        min={1}
        max={1_000_000}
        placeholder="No trial"
        bind:value={form.canary}
      />
      <Field label="Rows per minute" type="number" min={1} placeholder="No limit" bind:value={form.rowsPerMinute} />
    </Card>
  </div>
</Disclosure>
