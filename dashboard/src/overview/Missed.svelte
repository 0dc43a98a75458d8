<!-- The missed required messages by class and cause, with links to the screens that show them. -->
<script lang="ts">
  import type { MissedGroup } from "../api/missed";
  import { link, linkWithQuery } from "../shell/router.svelte";
  import Badge from "../ui/Badge.svelte";
  import Button from "../ui/Button.svelte";
  import Disclosure from "../ui/Disclosure.svelte";
  import { capitalize, formatNumber, plural } from "../ui/format";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";
  import { ACTIONS_COLUMN } from "../ui/types";

  let { groups, range }: { groups: MissedGroup[]; range: string } = $props();

  const total = $derived(groups.reduce((sum, { count }) => sum + count, 0));
  const period = $derived(range.replace("h", " hours").replace("d", " days"));

  function* linksOf({ class: className, cause, state, last_id: id }: MissedGroup) {
    // The search has no period, because a message can end days after it was accepted.
    if (state) yield { label: "Search", href: linkWithQuery("activity", { class: className, state }) };
    if (state === "failed") yield { label: "Redrive", href: linkWithQuery("dead-letters", { kind: "delivery" }) };
    if (cause === "run_failed") yield { label: "Failed runs", href: link("failed-runs") };
    if (cause.startsWith("schedule_")) yield { label: "Schedules", href: link("schedules") };
    else if (!state && !id) yield { label: "Dead letters", href: linkWithQuery("dead-letters", { kind: "event" }) };
    if (id?.startsWith("ntf_")) yield { label: "Latest message", href: link("notification", id) };
    if (id?.startsWith("trg_")) yield { label: "Latest trigger", href: `${link("trigger", id)}?view=unreached` };
    if (id?.startsWith("brc_")) yield { label: "Latest broadcast", href: link("broadcast", id) };
  }
</script>

<Disclosure label="{plural(total, 'required message')} did not arrive in the last {period}">
  <Table label="Causes" columns={["Cause", "Class", "Missed", "Latest", ACTIONS_COLUMN]} rows={groups}>
    {#snippet row(group: MissedGroup)}
      <td>{capitalize(group.description)}</td>
      <td>{group.class}</td>
      <td><Badge tone="warning">{formatNumber(group.count)}</Badge></td>
      <td><Time at={group.last_at} /></td>
      <td>
        <div class="row">
          {#each linksOf(group) as { label, href } (label)}<Button size="sm" {href}>{label}</Button>{/each}
        </div>
      </td>
    {/snippet}
  </Table>
  <small>Sending one again does not lower these counts.</small>
</Disclosure>
