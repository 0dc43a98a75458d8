<!-- The page of the recipient that the link's handle stands for. -->
<script lang="ts">
  import UserSearch from "@lucide/svelte/icons/user-search";
  import { link, router } from "../shell/router.svelte";
  import Button from "../ui/Button.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Skeleton from "../ui/Skeleton.svelte";
  import { resolveHandle } from "./handles";
  import RecipientDetail from "./RecipientDetail.svelte";

  // Resolved once, because an erasure deletes the notification that a handle may name.
  let resolving = $state.raw(resolveHandle(router.params[0] ?? ""));
  const retry = () => (resolving = resolveHandle(router.params[0] ?? ""));
  const back = { label: "Recipients", href: link("recipients") };
</script>

{#await resolving}
  <PageHeader title="Recipient" {back} />
  <Skeleton />
{:then id}
  {#if id}<RecipientDetail {id} />
  {:else}
    <PageHeader title="Recipient" {back} />
    <EmptyState icon={UserSearch} title="This link leads to nobody">
      The person may have been erased, or the link may be incomplete or out of date. Search for the recipient again.
      {#snippet actions()}<Button href={back.href}>Search recipients</Button>{/snippet}
    </EmptyState>
  {/if}
{:catch error}
  <PageHeader title="Recipient" {back} />
  <ErrorState message={error.message} onretry={retry} />
{/await}
