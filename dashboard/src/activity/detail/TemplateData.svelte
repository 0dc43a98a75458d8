<!-- The data that a message was requested with. -->
<script lang="ts" module>
  export interface TemplateData {
    json: string;
    /** The paths that the template does not read. */
    unused: string[];
  }
</script>

<script lang="ts">
  import Callout from "../../ui/Callout.svelte";
  import { indentJson } from "./indent-json";

  let { data }: { data: TemplateData } = $props();
</script>

<h3>Data</h3>
{#if data.unused.length}
  <Callout tone="info" title="The template does not use these fields">{data.unused.join(", ")}</Callout>
{/if}
<pre>{indentJson(data.json)}</pre>
