<script lang="ts">
  import CircleCheck from "@lucide/svelte/icons/circle-check";
  import RotateCw from "@lucide/svelte/icons/rotate-cw";
  import { get, request, type Page } from "../../api/client";
  import type { DeadLetter } from "../../api/events";
  import { listActivity, MAX_IDS_PER_REQUEST } from "../../api/notifications";
  import { linkWithQuery, navigate, router, withQuery } from "../../shell/router.svelte";
  import ActionButton from "../../ui/ActionButton.svelte";
  import Badge from "../../ui/Badge.svelte";
  import Button from "../../ui/Button.svelte";
  import { channelLabel } from "../../ui/channels";
  import EmptyState from "../../ui/EmptyState.svelte";
  import ErrorState from "../../ui/ErrorState.svelte";
  import FilterChip from "../../ui/FilterChip.svelte";
  import PagedTable from "../../ui/PagedTable.svelte";
  import PageHeader from "../../ui/PageHeader.svelte";
  import { Resource } from "../../ui/resource.svelte";
  import StatusBadge from "../../ui/StatusBadge.svelte";
  import Time from "../../ui/Time.svelte";
  import { ACTIONS_COLUMN } from "../../ui/types";
  import { recipientLabels } from "../labels";
  import NotificationPanel from "../NotificationPanel.svelte";
  import ReadEventButton from "./ReadEventButton.svelte";
  import RedriveCard from "./RedriveCard.svelte";
  import { isFinished, previewRedrive, type Redrive } from "./redrives";

  const KINDS = [
    { value: "event", label: "Event" },
    { value: "delivery", label: "Delivery" },
    { value: "expired", label: "Expired" },
  ];

  const kind = $derived(router.query.kind);
  const redrives = new Resource(
    () => get<Page<Redrive>>("/v1/redrives"),
    () => 1,
  );
  /** The latest one stays after it has finished, for its result. */
  const shownRedrives = $derived(redrives.value?.data.filter((redrive, index) => !index || !isFinished(redrive)) ?? []);

  /** Adds to each delivery whom it was for, and its template. */
  async function load(cursor?: string) {
    const page = await get<Page<DeadLetter>>("/v1/dead-letters", { kind, cursor });
    const refresh = page.data.flatMap(({ notification }) => notification ?? []).slice(0, MAX_IDS_PER_REQUEST);
    const found = refresh.length ? (await listActivity({ refresh })).refreshed : [];
    const data = page.data.map((letter) => {
      const notification = found.find(({ id }) => id === letter.notification);
      const about = notification && [...recipientLabels(notification), notification.template?.name];
      return { ...letter, about: about?.filter(Boolean).join(" · ") };
    });
    return { ...page, data };
  }
</script>

<PageHeader
  description="Events that could not be processed, and deliveries that failed. Fix the cause, then redrive them."
>
  {#snippet actions()}<ActionButton {...previewRedrive(kind)} variant="primary" icon={RotateCw} />{/snippet}
</PageHeader>

{#if redrives.error}<ErrorState message={redrives.error.message} onretry={redrives.reload} />{/if}
{#each shownRedrives as redrive (redrive.id)}<RedriveCard {redrive} />{/each}

<div class="row spread">
  <FilterChip label="Kind" options={KINDS} value={kind} onchange={(kind) => navigate(withQuery({ kind }))} />
  <div class="row">
    {#if kind !== "expired"}
      <Button variant="ghost" size="sm" href={withQuery({ kind: "expired" })}>Show expired messages</Button>
    {/if}
    <Button variant="ghost" size="sm" href={linkWithQuery("activity", { state: "unknown" })}>
      Show unknown outcomes
    </Button>
  </div>
</div>

{#key kind}
  <PagedTable
    label="Dead letters"
    {load}
    every={10}
    key={({ id }) => id}
    columns={[
      { label: "Dead letter", width: "22%" },
      { label: "Reason", phone: "full" },
      { label: "Status", width: "1%", phone: "inline" },
      { label: "Since", width: "1%", phone: "inline" },
      ACTIONS_COLUMN,
    ]}
  >
    {#snippet row(letter)}
      <td>
        {#if letter.channel}{channelLabel(letter.channel)} delivery<small>{letter.class}</small><small>
            {letter.about}
          </small>
        {:else}Event from {letter.source}{#if letter.event_type}<small>{letter.event_type}</small>{/if}<small>
            {letter.event_id ? `Id ${letter.event_id}` : letter.position}
          </small>{/if}
      </td>
      <td>{letter.reason}</td>
      <td>
        {#if letter.state}<StatusBadge state={letter.state} />{:else}<Badge tone="danger">Not processed</Badge>{/if}
      </td>
      <td class="muted"><Time at={letter.since} /></td>
      <td class="nowrap">
        {#if letter.notification}<Button size="sm" href={withQuery({ open: letter.notification })}>Open</Button>
        {:else}
          <ReadEventButton {letter} />
          <ActionButton
            label="Drop"
            title="Drop this event?"
            size="sm"
            variant="secondary"
            danger
            description="This cannot be undone."
            run={(confirmation) => request("DELETE", `/v1/dead-letters/${letter.id}`, confirmation)}
          />
        {/if}
      </td>
    {/snippet}
    {#snippet empty()}
      <EmptyState icon={CircleCheck} title="No dead letters">There is nothing to redrive in {router.owner}.</EmptyState>
    {/snippet}
  </PagedTable>
{/key}
<NotificationPanel />
