<!-- Downloads a route's screen and shows it, if the user's role allows. -->
<script lang="ts">
  import Lock from "@lucide/svelte/icons/lock";
  import { toApiError } from "../api/errors";
  import EmptyState from "../ui/EmptyState.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import Skeleton from "../ui/Skeleton.svelte";
  import { canOpen, type Route } from "./routes";
  import { missingRole, roleLabel, session } from "./session.svelte";

  let { route }: { route: Route } = $props();
</script>

{#if canOpen(route)}
  <svelte:boundary onerror={(error) => reportError(error)}>
    {#await route.load()}
      <PageHeader />
      <Skeleton />
    {:then { default: Content }}
      <Content />
    {:catch}
      <PageHeader />
      <ErrorState
        message="This screen could not be downloaded. Belfry may have been upgraded."
        onretry={() => location.reload()}
      />
    {/await}
    {#snippet failed(error, reset)}
      <PageHeader />
      <ErrorState message="This screen could not be shown: {toApiError(error).message}" onretry={reset} />
    {/snippet}
  </svelte:boundary>
{:else}
  <PageHeader />
  <EmptyState icon={Lock} title="You do not have access to this page">
    It needs the role {missingRole(route.permission)}, and yours is {roleLabel(session.user?.role ?? "")}. An admin can
    change it.
  </EmptyState>
{/if}
