<!-- The lanes that have retrying or stuck deliveries, across all tenants. -->
<script lang="ts">
  import CircleCheck from "@lucide/svelte/icons/circle-check";
  import { STUCK_AFTER_MS, type Lane } from "../api/live";
  import { live } from "../shell/live.svelte";
  import Card from "../ui/Card.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import { formatNumber } from "../ui/format";
  import DueTable from "./DueTable.svelte";

  let { view }: { view: "retrying" | "stuck" } = $props();

  const DESCRIPTIONS = {
    retrying: "Deliveries that were postponed for a retry or by a rule, across all tenants. The next one is first.",
    stuck: "Deliveries that have been due for over two minutes without a worker taking them, across all tenants.",
  };

  const rank = ({ priority }: Lane) => ["high", "normal", "low"].indexOf(priority);
  const isListed = ({ waiting, due, oldest_due }: Lane) =>
    view === "retrying" ? waiting > due : (oldest_due ?? Infinity) <= live.snapshot.now - STUCK_AFTER_MS;
  const lanes = $derived(live.snapshot.lanes.filter(isListed).sort((a, b) => rank(a) - rank(b)));
</script>

<small>{DESCRIPTIONS[view]}</small>
{#each lanes as { provider, priority, waiting, due } (`${provider}/${priority}`)}
  <Card
    plain
    title="{provider}, {priority} priority"
    description="{formatNumber(waiting)} waiting, of which {formatNumber(due)} are due"
  >
    <DueTable {view} lane="{provider}/{priority}" />
  </Card>
{:else}<EmptyState icon={CircleCheck} title="Nothing is {view}" />{/each}
