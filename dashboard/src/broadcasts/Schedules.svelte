<script lang="ts">
  import CalendarClock from "@lucide/svelte/icons/calendar-clock";
  import Pause from "@lucide/svelte/icons/pause";
  import Play from "@lucide/svelte/icons/play";
  import { pagesOf, request } from "../api/client";
  import type { Schemas } from "../api/schema";
  import { link } from "../shell/router.svelte";
  import ActionButton from "../ui/ActionButton.svelte";
  import Badge from "../ui/Badge.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import { plural } from "../ui/format";
  import PagedTable from "../ui/PagedTable.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import StatusBadge from "../ui/StatusBadge.svelte";
  import Time from "../ui/Time.svelte";
  import { ACTIONS_COLUMN } from "../ui/types";

  type Schedule = Schemas["Schedule"];

  function describe({ workflow, template, topic, category, class: className }: Schedule["notification"]): string {
    if (workflow) return `Workflow ${workflow}`;
    const kind = category ? `Category ${category}` : `Class ${className}`;
    return `${template ? `Template ${template}` : kind}${topic ? ` to the topic ${topic}` : ""}`;
  }
</script>

<PageHeader description="Notifications and workflow triggers that repeat on a cron schedule." />
<PagedTable
  label="Schedules"
  load={pagesOf<Schedule>("/v1/schedules")}
  columns={["Name", "Status", "Schedule", "Next run", "Last run", ACTIONS_COLUMN]}
  key={({ name }) => name}
  every={30}
>
  {#snippet row({ name, state, cron, time_zone, notification, next_runs, missed_runs, last_run })}
    {const isPaused = $derived(state === "paused")}
    <td><b>{name}</b><small>{describe(notification)}</small></td>
    <td><StatusBadge {state} label={state === "over" ? "Ended" : undefined} /></td>
    <td><code>{cron}</code><small>{time_zone}</small></td>
    <td><Time at={next_runs[0]?.at} /></td>
    <td>
      {#if last_run?.notification}<a href={link("notification", last_run.notification.id)}><Time at={last_run.at} /></a>
      {:else if last_run?.trigger}<a href={link("trigger", last_run.trigger)}><Time at={last_run.at} /></a>
      {:else}<Time at={last_run?.at} />{/if}
      {#if last_run?.outcome === "refused"}
        <Badge tone="danger">Rejected</Badge>
        <small>{last_run.errors?.map(({ pointer, detail }) => `${pointer} ${detail}`).join("; ")}</small>
      {/if}
      {#if missed_runs}<small>{plural(missed_runs, "run")} missed</small>{/if}
    </td>
    <td>
      {#if state !== "over"}
        <ActionButton
          label={isPaused ? "Resume" : "Pause"}
          title="{isPaused ? 'Resume' : 'Pause'} {name}"
          description={isPaused
            ? "It runs again from its next scheduled time."
            : "Nothing is sent until you resume it."}
          size="sm"
          icon={isPaused ? Play : Pause}
          run={(confirmation) =>
            request("POST", `/v1/schedules/${encodeURIComponent(name)}/${isPaused ? "resume" : "pause"}`, confirmation)}
        />
      {/if}
    </td>
  {/snippet}
  {#snippet empty()}
    <EmptyState icon={CalendarClock} title="No schedules yet">
      Create one with <code>belfry schedules</code> or <code>PUT /v1/schedules/NAME</code>.
    </EmptyState>
  {/snippet}
</PagedTable>
