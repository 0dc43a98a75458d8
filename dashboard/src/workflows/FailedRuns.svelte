<script lang="ts">
  import { listFailedRuns } from "../api/workflows";
  import PageHeader from "../ui/PageHeader.svelte";
  import RunList from "./RunList.svelte";
</script>

<PageHeader
  description="Workflow runs that ended with an error. Fix the cause, then redrive them. To redrive many, use “belfry workflows redrive”."
/>
<RunList load={listFailedRuns} shows={["workflow", "recipient", "actions"]} empty="No failed runs." />
