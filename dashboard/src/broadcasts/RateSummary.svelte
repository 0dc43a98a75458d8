<!-- A finished broadcast's size, and the rates that were recorded for it. -->
<script lang="ts">
  import { readEngagement } from "../api/engagement";
  import { formatPercent, plural } from "../ui/format";
  import { Resource } from "../ui/resource.svelte";

  const props: { id: string; rows: number } = $props();

  // Derived, so that the list's polling does not load the figures again.
  const broadcast = $derived(props.id);
  const figures = new Resource(async () => {
    const { totals } = await readEngagement({ range: "90d", broadcast });
    const stages = (["opened", "clicked", "unsubscribed"] as const).filter((stage) => totals[stage]);
    return stages.map((stage) => `${formatPercent(totals[stage], totals.emails)} ${stage}`);
  });
</script>

{plural(props.rows, "recipient")}<small>{figures.value?.join(" · ")}</small>
