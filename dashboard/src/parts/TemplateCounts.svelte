<!-- Every template with its counters and its lint. -->
<script>
  import { get, link } from "../app.svelte.js";
  import { LOST, SKIPPED, many, number, sum, together } from "../words.js";
  import Badge from "./Badge.svelte";
  import Load from "./Load.svelte";
  import Table from "./Table.svelte";
  let { all, chosen } = $props();
  const RANGES = { "1h": 60, "24h": 1440, "7d": 10080, "90d": 129600 };
  const COLUMNS = {
    "Asked for": ["asked"],
    Accepted: ["accepted", "delivered"],
    "Not delivered": LOST,
    Unknown: ["unknown"],
    Skipped: SKIPPED,
  };
  let range = $state(Object.hasOwn(RANGES, sessionStorage.range) ? sessionStorage.range : "7d");
  $effect(() => void (sessionStorage.range = range));
  const counted = () => get(`/admin/api/history/${RANGES[range]}`).then(({ steps }) => together(steps));
</script>

<div class="row spread">
  <span class="faint">
    Of all tenants: requests, and what their deliveries first came to. Later receipts and cancellations are not counted.
  </span>
  <select aria-label="Counted in the last" bind:value={range}>
    {#each Object.keys(RANGES) as it}<option value={it}>last {it}</option>{/each}
  </select>
</div>
<Load from={counted} every={10}>
  {#snippet children(counters)}<div class="counts">
      <Table heads={["Template", ...Object.keys(COLUMNS), "Lint"]} rows={all}>
        {#snippet row(it)}<td>
            <a href={link("templates", it.name)} aria-current={it === chosen}>{it.name}</a>
          </td>
          {#each Object.values(COLUMNS) as states}
            {@const count = sum(counters, ...states.map((state) => `template/${it.name}/${state}`))}
            <td class={{ faint: !count }}>{number(count)}</td>{/each}
          <td>
            {#if it.lint.length}<Badge
                state={it.lint.some((one) => one.level === "error") ? "error" : "warning"}
                text={many(it.lint.length, "finding")}
              />{:else}<Badge tone="good" text="clean" />{/if}
          </td>{/snippet}
      </Table>
    </div>{/snippet}
</Load>
