<!-- Explains why a person did not get a one-time code, or cannot use it. -->
<script lang="ts">
  import KeyRound from "@lucide/svelte/icons/key-round";
  import SearchX from "@lucide/svelte/icons/search-x";
  import BlockNotice from "../../recipients/BlockNotice.svelte";
  import CapUsage from "../../recipients/CapUsage.svelte";
  import SuppressionTable from "../../recipients/SuppressionTable.svelte";
  import { link, router } from "../../shell/router.svelte";
  import { search } from "../../shell/search.svelte";
  import Button from "../../ui/Button.svelte";
  import Card from "../../ui/Card.svelte";
  import EmptyState from "../../ui/EmptyState.svelte";
  import Load from "../../ui/Load.svelte";
  import PageHeader from "../../ui/PageHeader.svelte";
  import SearchInput from "../../ui/SearchInput.svelte";
  import NotificationPanel from "../NotificationPanel.svelte";
  import NotificationTable from "../NotificationTable.svelte";
  import CodeStatusCard from "./CodeStatusCard.svelte";
  import { lookUpCodes } from "./lookup";
  import ProviderCheck from "./ProviderCheck.svelte";

  let who = $state(search.text);
  let purpose = $state("");
  let submitted = $state.raw<{ who: string; purpose: string }>();

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    submitted = who.trim() ? { who: who.trim(), purpose: purpose.trim() } : undefined;
  }
</script>

<PageHeader />

<form class="row" {onsubmit}>
  <SearchInput
    label="Recipient, phone number or email address"
    required
    bind:value={who}
    {@attach (input) => input.focus()}
  />
  <input aria-label="Purpose" placeholder="Purpose (optional)" autocomplete="off" bind:value={purpose} />
  <Button type="submit" variant="primary">Look up</Button>
</form>

{#if submitted}
  {#key submitted}
    {const { who, purpose } = $derived(submitted)}
    <Load from={() => lookUpCodes(who, purpose)} every={5}>
      {#snippet children({ rows, latest, holder, status, block, sms, suppressions })}
        {#if block}<BlockNotice id={holder.recipient} {block} />{/if}
        {#if suppressions.length}
          <Card plain title="This address is suppressed"><SuppressionTable rows={suppressions} /></Card>
        {/if}
        {#if latest && status}
          <div class="halves">
            <CodeStatusCard {holder} {status} {latest} isBlocked={!!block} />
            <ProviderCheck {latest} {sms} />
          </div>
          <Card plain title="Requested codes"><NotificationTable {rows} label="Codes" /></Card>
          <CapUsage {rows} address={who} />
        {:else}
          <EmptyState icon={SearchX} title="No code was requested">
            There is none for “{who}” in {router.owner}. The request may have been
            <a href={link("activity", "refused")}>rejected</a>.
          </EmptyState>
        {/if}
      {/snippet}
    </Load>
  {/key}
{:else}
  <EmptyState icon={KeyRound} title="Find out why a code did not arrive">
    Look up a person to see their remaining attempts, lockouts and caps, and what the provider responded. The code
    itself is never shown.
  </EmptyState>
{/if}
<NotificationPanel />
