<!-- Everything that a waiting delivery waits for, in the order in which it applies. -->
<script lang="ts">
  import type { BlockingRule, Delivery } from "../../api/notifications";
  import { providerStatuses } from "../../providers/status";
  import { live } from "../../shell/live.svelte";
  import { link } from "../../shell/router.svelte";
  import { capitalize, formatDuration, formatNumber, humanize, toMillis } from "../../ui/format";
  import Table from "../../ui/Table.svelte";
  import Time from "../../ui/Time.svelte";

  interface Reason {
    text: string;
    /** The screen where it can be dealt with. */
    screen?: string;
    /** A time, or a condition in words. */
    ends: number | string;
  }

  let { delivery, rules }: { delivery: Delivery; rules: BlockingRule[] } = $props();

  const BACKLOG_AFTER_MS = 5000;

  const deferral = $derived(delivery.timeline?.findLast(({ deferred_for }) => deferred_for)?.deferred_for ?? "");
  const isHeldByProvider = $derived(delivery.state === "deferred" && ["breaker", "sender"].includes(deferral));

  function describeRule({ rule, name, opens }: BlockingRule): Reason {
    const descriptions: Record<string, [string, string?]> = {
      restore: ["A hold after a restore: it may have been sent before", "nodes"],
      schedule: ["Its scheduled time"],
      retry: ["The delay before the next attempt"],
      budget: ["Its lane has used up its retry budget"],
      pace: ["The provider's rate limit", "providers"],
      unconfigured: ["Its class or provider is not configured"],
      gathering: ["More items for its digest", "digests"],
      escalation: ["The outcome of the previous channel"],
      pause: [`A pause on ${name}`, "pauses"],
      cap: [`The cap ${name} is full`],
      quiet_hours: [name ? `Quiet hours in ${name}` : "Quiet hours"],
    };
    const [text, screen] = descriptions[rule] ?? [capitalize(humanize(rule))];
    return { text, screen, ends: opens ?? "When someone lifts it" };
  }

  function describeProvider(): Reason[] {
    const provider = providerStatuses(live.snapshot).find(({ name }) => name === delivery.provider);
    if (!provider) return [];
    const { name, circuit, isFailing, oldestDueMs, rateLimit } = provider;
    const reasons: Reason[] = [];
    if (circuit && !circuit.service) {
      reasons.push({ text: `${name} is stopped: ${circuit.hint}`, screen: "providers", ends: "When it is fixed" });
    } else if (isFailing || isHeldByProvider) {
      reasons.push({ text: `${name} has to work again`, screen: "providers", ends: "When it accepts a call" });
    }
    if (oldestDueMs > BACKLOG_AFTER_MS) {
      const text = `The provider's backlog${rateLimit ? `, which is sent at ${formatNumber(rateLimit)} a second` : ""}`;
      reasons.push({ text, screen: "providers", ends: `The oldest has been due for ${formatDuration(oldestDueMs)}` });
    }
    return reasons;
  }

  const expiresFirst = $derived(rules.some(({ opens }) => (opens ?? 0) >= toMillis(delivery.expires_at)));
</script>

<div class="stack" style:--gap="8px">
  <Table
    label="What it waits for"
    columns={["Waiting for", { label: "Ends", align: "end" }]}
    rows={[...rules.map(describeRule), ...describeProvider()]}
    empty="No rule holds it. It is sent when a worker next checks it."
  >
    {#snippet row({ text, screen, ends })}
      <td>
        {#if screen}<a href={link(screen)}>{text}</a>{:else}{text}{/if}
      </td>
      <td>
        {#if typeof ends === "string"}<span class="muted">{ends}</span>
        {:else}in {formatDuration(ends - live.snapshot.now)}<small><Time at={ends} exact /></small>{/if}
      </td>
    {/snippet}
  </Table>
  <small>
    It expires on <Time at={delivery.expires_at} exact />.
    {#if expiresFirst}<b>That is before the wait ends, so it will not be sent.</b>{/if}
  </small>
</div>
