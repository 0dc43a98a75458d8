<!-- The people whom a trigger has reached on no channel, and why. -->
<script lang="ts">
  import { listUnreachedRuns, type UnreachedRun } from "../api/workflows";
  import { link } from "../shell/router.svelte";
  import Badge from "../ui/Badge.svelte";
  import PagedTable from "../ui/PagedTable.svelte";
  import { recipientTitle } from "./labels";
  import Sentence from "../ui/Sentence.svelte";

  let { triggerId }: { triggerId: string } = $props();

  /** One load can read many pages of runs. */
  const POLL_SECONDS = 15;
  const KINDS = {
    missed: { label: "Missed", tone: "danger" },
    unknown: { label: "Unknown", tone: "warning" },
    pending: { label: "Not yet", tone: "info" },
    not_wanted: { label: "Not wanted", tone: "neutral" },
  } as const;
</script>

<PagedTable
  label="People not reached"
  clickable
  key={({ id }) => id}
  load={(cursor) => listUnreachedRuns(triggerId, cursor)}
  columns={["Recipient", "Outcome", { label: "Why", phone: "full" }]}
  empty="No runs of people who were not reached."
  every={POLL_SECONDS}
>
  {#snippet row({ id, recipient, unreached }: UnreachedRun)}
    <td><a href={link("run", id)}>{recipientTitle({ id, recipient })}</a></td>
    <td><Badge tone={KINDS[unreached.kind].tone}>{KINDS[unreached.kind].label}</Badge></td>
    <td><Sentence text={unreached.reason} /></td>
  {/snippet}
</PagedTable>
<small>People who were left out have no run, and are only counted above.</small>
