<script lang="ts">
  import MailX from "@lucide/svelte/icons/mail-x";
  import Plus from "@lucide/svelte/icons/plus";
  import ShieldCheck from "@lucide/svelte/icons/shield-check";
  import { findSuppressions } from "../api/recipients";
  import ActionButton from "../ui/ActionButton.svelte";
  import Button from "../ui/Button.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import SearchInput from "../ui/SearchInput.svelte";
  import { addSuppression, stopEmailTo } from "./suppression-actions";
  import SuppressionTable from "./SuppressionTable.svelte";

  let text = $state("");
  let address = $state("");

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    address = text.trim();
  }
</script>

<PageHeader
  description="Addresses that get no messages, because of a bounce, a complaint, an opt-out or a manual block."
>
  {#snippet actions()}<ActionButton {...addSuppression(text.trim())} icon={Plus} />{/snippet}
</PageHeader>

<form class="row" {onsubmit}>
  <SearchInput label="Whole email address or phone number" bind:value={text} oninput={() => (address = "")} />
  <Button type="submit">Check</Button>
  {#if address.includes("@")}<ActionButton {...stopEmailTo({ address })} permission="help" icon={MailX} />{/if}
</form>

{#if address}
  {#key address}
    <Load from={() => findSuppressions(address)}>
      {#snippet children(rows)}<SuppressionTable {rows} empty="“{address}” is not a suppressed address" />{/snippet}
    </Load>
  {/key}
{:else}
  <SuppressionTable>
    {#snippet empty()}
      <EmptyState icon={ShieldCheck} title="No address is suppressed">
        Hard bounces, complaints and opt-outs are added here automatically.
      </EmptyState>
    {/snippet}
  </SuppressionTable>
{/if}
