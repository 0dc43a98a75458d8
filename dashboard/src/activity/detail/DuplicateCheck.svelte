<script lang="ts">
  import { findNames, findSameContent, type Names, type Notification } from "../../api/notifications";
  import { link } from "../../shell/router.svelte";
  import Badge from "../../ui/Badge.svelte";
  import Card from "../../ui/Card.svelte";
  import ErrorState from "../../ui/ErrorState.svelte";
  import { Resource } from "../../ui/resource.svelte";
  import Skeleton from "../../ui/Skeleton.svelte";
  import { describeNoDuplicates, findDuplicates } from "./duplicates";

  let { notification, names }: { notification: Notification; names?: Names } = $props();

  const MAX_FINDINGS = 8;

  // The comparison reads many records, so it is repeated only when another delivery may have arrived.
  const id = $derived(notification.id);
  const arrivedCount = $derived(notification.deliveries.filter(({ may_have_arrived }) => may_have_arrived).length);
  const comparison = new Resource(async () => {
    const { data, is_complete } = arrivedCount ? await findSameContent(id) : { data: [], is_complete: true };
    return { others: data, isComplete: is_complete, names: await findNames(data.map(({ asked_by }) => asked_by)) };
  });

  const nameOf = (id: string) => names?.get(id) ?? comparison.value?.names.get(id) ?? id;
  const findings = $derived(findDuplicates(notification, comparison.value?.others ?? [], nameOf));
  const shown = $derived(findings.length || !comparison.value ? findings : [describeNoDuplicates(notification)]);
</script>

<Card title="Got it twice?">
  {#each shown.slice(0, MAX_FINDINGS) as { verdict, text, other }, index (index)}
    <div class="finding wraps">
      <Badge tone={findings.length ? "warning" : "neutral"}>{verdict}</Badge>
      <p>
        {text}
        {#if other}<a href={link("notification", other)}>Open the other notification</a>{/if}
      </p>
    </div>
  {/each}
  {#if shown.length > MAX_FINDINGS}<small>And {shown.length - MAX_FINDINGS} more.</small>{/if}
  {#if comparison.error}<ErrorState message={comparison.error.message} onretry={comparison.reload} />
  {:else if !comparison.value}<Skeleton lines={1} />
  {:else if !comparison.value.isComplete}
    <small>Not every notification to this address could be compared, so there may be others.</small>
  {/if}
</Card>

<style>
  .finding {
    font-size: var(--text-sm);
  }
</style>
