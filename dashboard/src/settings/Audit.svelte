<script lang="ts">
  import PageHeader from "../ui/PageHeader.svelte";
  import SearchableLog from "./SearchableLog.svelte";
</script>

<PageHeader
  description="Every action on the dashboard, the sensitive actions of API keys, and every denied attempt, for the last 400 days."
/>
<SearchableLog log="audit" label="Find by a recipient’s exact ID" empty="Nothing has been recorded yet" />
