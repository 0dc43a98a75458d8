<!-- What can be done with a failed run. -->
<script lang="ts">
  import { post } from "../api/client";
  import type { Run } from "../api/workflows";
  import ActionButton from "../ui/ActionButton.svelte";

  let { run }: { run: Run } = $props();

  const risk = $derived(
    run.error?.code === "restored"
      ? " Its message may have been sent before the restore, and would be sent again."
      : "",
  );
</script>

<ActionButton
  size="sm"
  label="Redrive"
  permission="help"
  run={post(`/v1/runs/${run.id}/redrive`)}
  description="The run tries the failed step again. Earlier steps are not repeated.{risk}"
/>
<ActionButton
  size="sm"
  label="Discard"
  danger
  run={post(`/v1/runs/${run.id}/discard`)}
  description="The run ends for good, and its remaining steps are never run."
/>
