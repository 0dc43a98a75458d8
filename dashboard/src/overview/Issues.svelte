<!-- The problems that need attention. Each leads to the screen that helps. -->
<script lang="ts">
  import ChevronRight from "@lucide/svelte/icons/chevron-right";
  import CircleAlert from "@lucide/svelte/icons/circle-alert";
  import CircleCheck from "@lucide/svelte/icons/circle-check";
  import TriangleAlert from "@lucide/svelte/icons/triangle-alert";
  import { readMissed } from "../api/missed";
  import { listFailedRuns } from "../api/workflows";
  import { retryNow } from "../providers/actions";
  import { divertItem } from "../providers/divert";
  import { live } from "../shell/live.svelte";
  import { formatHash } from "../shell/location";
  import { router } from "../shell/router.svelte";
  import { can } from "../shell/session.svelte";
  import Actions from "../ui/Actions.svelte";
  import { buttonFor } from "../ui/confirm.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import { plural } from "../ui/format";
  import { Resource } from "../ui/resource.svelte";
  import { FAILED_RUNS, healthIssues } from "./health";
  import Missed from "./Missed.svelte";

  let { range }: { range: string } = $props();

  const POLL_SECONDS = 30;
  /** Standing warnings, which are about the configuration, are folded after these. */
  const FIRST_ISSUES = 2;

  let showsAll = $state(false);
  const failedRuns = new Resource(listFailedRuns, () => POLL_SECONDS);
  // At least a day, so that last night's misses are still shown in the morning.
  const missedRange = $derived(range === "1h" ? "24h" : range);
  const missed = new Resource(
    () => readMissed(missedRange),
    () => POLL_SECONDS,
  );
  const issues = $derived([
    ...healthIssues(live.snapshot, can("administer")),
    ...(failedRuns.value?.data.length ? [FAILED_RUNS] : []),
  ]);
  const shown = $derived(
    issues.filter(
      ({ tone, isStanding }, index) => showsAll || tone === "danger" || !isStanding || index < FIRST_ISSUES,
    ),
  );
</script>

{#if issues.length || missed.value?.data.length}
  <ul class="bare" aria-label="Needs attention">
    {#each shown as { tone, text, to, query, outage }, index (index)}
      <li data-row data-tone={tone}>
        <a href={formatHash(router.owner, to, query)}>
          {#if tone === "danger"}<CircleAlert size={16} />{:else}<TriangleAlert size={16} />{/if}
          <span><span class="sr-only">{tone === "danger" ? "Urgent:" : "Warning:"}</span> {text}</span>
          <ChevronRight size={15} />
        </a>
        {#if outage && can("operate")}
          <div class="row remedies">
            <Actions
              label="Recover"
              size="sm"
              items={[divertItem(outage, "primary"), buttonFor(retryNow(outage.name), "operate")]}
            />
          </div>
        {/if}
      </li>
    {/each}
    {#if shown.length < issues.length}
      <li class="folded">
        <button class="muted" onclick={() => (showsAll = true)}>
          Show {plural(issues.length - shown.length, "more warning")}
        </button>
      </li>
    {/if}
    {#if missed.value?.data.length}<li class="folded">
        <Missed groups={missed.value.data} range={missedRange} />
      </li>{/if}
  </ul>
{:else if missed.value?.data.length === 0}
  <p class="muted" data-tone="success"><CircleCheck size={16} />Nothing needs attention.</p>
{/if}
{#if missed.error}<ErrorState message={missed.error.message} onretry={missed.reload} />{/if}

<style>
  ul {
    overflow: hidden;
    border: 1px solid var(--border);
    border-radius: var(--radius-lg);
    background: var(--surface);
  }
  li[data-row] {
    display: flex;
    flex-wrap: wrap;
  }
  li + li {
    border-top: 1px solid var(--border);
  }
  li[data-tone="danger"] {
    background: color-mix(in srgb, var(--tone) 6%, var(--surface));
  }
  .remedies {
    margin-left: auto;
    padding: 6px 14px;
  }
  .folded {
    padding: 6px 14px;
    font-size: var(--text-sm);
  }
  a,
  p {
    display: flex;
    gap: 10px;
    font-size: var(--text-sm);
    > :global(svg) {
      margin-top: 2px;
      color: var(--muted);
    }
    > :global(svg:first-child) {
      color: var(--tone);
    }
  }
  a {
    position: relative;
    flex: 1 1 420px;
    padding: 10px 14px;
    outline-offset: -2px;
    color: inherit;
    text-decoration: none;
    [data-tone="danger"] > & {
      font-weight: 500;
    }
    li > &:hover {
      background: var(--hover);
    }
    > span {
      flex: 1;
      overflow-wrap: anywhere;
    }
  }
</style>
