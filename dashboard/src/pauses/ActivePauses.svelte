<script lang="ts">
  import Ban from "@lucide/svelte/icons/ban";
  import Play from "@lucide/svelte/icons/play";
  import { liftPause, listPauses, type ActivePause } from "../api/pauses";
  import { router } from "../shell/router.svelte";
  import ActionButton from "../ui/ActionButton.svelte";
  import { plural } from "../ui/format";
  import Load from "../ui/Load.svelte";
  import Menu from "../ui/Menu.svelte";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";
  import { ACTIONS_COLUMN } from "../ui/types";
  import { nameOf } from "./labels";
  import { canCancel, type StopTarget } from "./stop";
  import Subject from "./Subject.svelte";

  let { onstop }: { onstop: (target: StopTarget) => void } = $props();

  const total = ({ held, unsent_rows, held_at_least }: ActivePause) =>
    `${held_at_least ? "At least " : ""}${plural(held + unsent_rows, "message")}`;
  const scope = ({ tenant, forced }: ActivePause) =>
    `${tenant ? `Tenant ${tenant}` : "All tenants"}${forced ? " · Includes login codes" : ""}`;
</script>

<Load from={listPauses} every={10}>
  {#snippet children({ data, names })}
    <Table
      label="Active pauses"
      columns={["Paused", "Due and held so far", "Reason", "Since", ACTIONS_COLUMN]}
      rows={data}
      key={({ id }) => id}
      empty="Nothing is paused"
    >
      {#snippet row(pause)}
        {const { id, what, name, forced } = $derived(pause)}
        {const label = $derived(name ? nameOf(name, names) : "Everything")}
        <td><Subject {what} {name} {label} note={scope(pause)} /></td>
        <td class="nowrap">
          {total(pause)}
          {#if pause.unsent_rows}<small>Including {plural(pause.unsent_rows, "unsent row")}</small>{/if}
        </td>
        <td class="wraps">{pause.why ?? "–"}<small>{nameOf(pause.by, names)}</small></td>
        <td>
          <Time at={pause.since} />
          {#if pause.until}<small>Ends <Time at={pause.until} /></small>{/if}
        </td>
        <td>
          <div class="row">
            <ActionButton
              label="Resume"
              title="Resume {label}"
              description="What this pause holds is sent within seconds, unless another pause holds it too."
              size="sm"
              icon={Play}
              impact={async () => `${total(pause)} will be released. Messages scheduled for later keep their time.`}
              run={async (confirmation) => {
                const message = `${label} was resumed.`;
                await liftPause(id, confirmation);
                return message;
              }}
            />
            <Menu
              label="More actions for {label}"
              items={[
                canCancel(what) &&
                  pause.tenant === router.tenant && {
                    label: "Cancel held messages",
                    permission: "operate",
                    icon: Ban,
                    danger: true,
                    onselect: () => onstop({ what, name, label, forced, isPaused: true }),
                  },
              ]}
            />
          </div>
        </td>
      {/snippet}
    </Table>
    {#if data.length}<small>Messages scheduled for later are held too, and are counted once they are due.</small>{/if}
  {/snippet}
</Load>
