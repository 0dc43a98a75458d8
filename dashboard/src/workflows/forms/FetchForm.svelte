<script lang="ts">
  import { listUpTo } from "../../api/client";
  import type { Schemas } from "../../api/schema";
  import { Resource } from "../../ui/resource.svelte";
  import type { WorkingCopy } from "../editor/working-copy.svelte";
  import ChoiceField from "../fields/ChoiceField.svelte";
  import DurationField from "../fields/DurationField.svelte";
  import TextField from "../fields/TextField.svelte";

  let { copy, name }: { copy: WorkingCopy; name: string } = $props();

  const ON_ERROR = [
    { value: "fail", label: "Fail the run, so that it can be redriven" },
    { value: "continue", label: "Continue without the data" },
  ];
  const MAX_SUGGESTIONS = 100;

  const endpoints = new Resource(() => listUpTo<Schemas["Endpoint"]>("/v1/endpoints", MAX_SUGGESTIONS));
  const endpoint = $derived(copy.optional("fetch.endpoint"));
  const method = $derived(copy.required("fetch.method"));
  const onError = $derived(copy.required("fetch.on_error"));
</script>

<TextField
  label="Endpoint"
  placeholder="Optional"
  hint="A webhook endpoint’s id. Each environment calls its own."
  suggestions={endpoints.value?.map(({ id }) => id)}
  {...endpoint}
/>
<TextField
  label={endpoint.value ? "Path" : "URL"}
  placeholder={`${endpoint.value ? "" : "https://app.example"}/orders/{{ data.order }}`}
  hint="Later rules can read its JSON answer, and templates get it as belfry.steps.{name}.data."
  {...copy.required("fetch.url")}
/>
<div class="controls">
  <ChoiceField label="Method" options={["GET", "POST"]} {...method} value={method.value || "GET"} />
  <TextField label="Attempts" placeholder="3" {...copy.number("fetch.attempts")} />
</div>
<DurationField label="Timeout" placeholder="10" defaultUnit="s" {...copy.optional("fetch.timeout")} />
<ChoiceField label="If every attempt fails" options={ON_ERROR} {...onError} value={onError.value || "fail"} />
