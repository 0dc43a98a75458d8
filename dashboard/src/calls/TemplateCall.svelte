<!-- The call that sends a template's live version with its sample data. -->
<script lang="ts">
  import type { Template } from "../api/templates";
  import { session } from "../shell/session.svelte";
  import Callout from "../ui/Callout.svelte";
  import CallExample from "./CallExample.svelte";
  import { templateExample } from "./examples";

  let { live, hasChanges }: { live?: Template; hasChanges: boolean } = $props();
</script>

{#if live}
  {#if hasChanges}<Callout tone="neutral">This call sends the live version, without your changes.</Callout>{/if}
  <CallExample example={templateExample(live, session.user?.name ?? "")} />
{:else}<Callout tone="neutral">Publish this template to get the call that sends it.</Callout>{/if}
