<script lang="ts">
  import PageHeader from "../ui/PageHeader.svelte";
  import LogTable from "./LogTable.svelte";
</script>

<PageHeader description="Every action on the dashboard, and every denied attempt, for the last 400 days." />
<LogTable log="audit" empty="Nothing has been recorded yet" />
