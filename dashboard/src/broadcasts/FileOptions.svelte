<!-- What the server may not detect about a file. -->
<script lang="ts">
  import Disclosure from "../ui/Disclosure.svelte";
  import Field from "../ui/Field.svelte";
  import SelectField from "../ui/SelectField.svelte";
  import type { ReadOptions } from "./file-options";

  let { options = $bindable() }: { options: ReadOptions } = $props();

  const DETECT = { value: "", label: "Detect" };
  const DECIMALS = [DETECT, { value: "point", label: "Point: 1.5" }, { value: "comma", label: "Comma: 1,5" }];
  const DATE_ORDERS = [DETECT, { value: "dmy", label: "Day first" }, { value: "mdy", label: "Month first" }];
</script>

<Disclosure label="File options">
  <div class="field-grid">
    <Field label="Country of phone numbers" placeholder="Such as SE" maxlength={2} bind:value={options.country} />
    <SelectField label="Dates" options={DATE_ORDERS} bind:value={options.date_order} />
    <SelectField label="Decimal mark" options={DECIMALS} bind:value={options.decimal} />
    <Field label="Excel sheet" placeholder="The first" bind:value={options.sheet} />
  </div>
</Disclosure>
