<!-- The installation's latest failure drill. Its table fills while it runs. -->
<script lang="ts">
  import FlaskConical from "@lucide/svelte/icons/flask-conical";
  import Play from "@lucide/svelte/icons/play";
  import { get, request } from "../api/client";
  import { can } from "../shell/session.svelte";
  import ActionButton from "../ui/ActionButton.svelte";
  import Badge from "../ui/Badge.svelte";
  import Callout from "../ui/Callout.svelte";
  import Card from "../ui/Card.svelte";
  import EmptyState from "../ui/EmptyState.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import { formatDuration, humanize, plural } from "../ui/format";
  import PageHeader from "../ui/PageHeader.svelte";
  import Progress from "../ui/Progress.svelte";
  import { Resource } from "../ui/resource.svelte";
  import Skeleton from "../ui/Skeleton.svelte";
  import Table from "../ui/Table.svelte";
  import Time from "../ui/Time.svelte";
  import type { Tone } from "../ui/types";

  interface Outcome {
    received: number;
    /** The guarantees that were violated. */
    broken: string[];
  }

  interface DrillRun {
    by: string;
    node: string;
    started_at: number;
    heard_at: number;
    plan?: { seed: number; scenes: { hop: string; fault: string; class: string; guard: string; off: string }[] } | null;
    /** The results so far, in the order of the scenes. */
    rows: { with: Outcome; without: Outcome }[];
    end?: { kept: boolean; broken_off?: string | null } | null;
  }

  const DELIVERY_MODES: Record<string, string> = {
    send_then_record: "at least once",
    record_then_send: "at most once",
  };

  const drill = new Resource(
    () => get<{ hops: string[]; run?: DrillRun | null }>("/admin/api/drill"),
    () => 1,
  );
  const run = $derived(drill.value?.run);
  const scenes = $derived(run?.plan?.scenes ?? []);

  const isCorrect = ({ received, broken }: Outcome) => received === 1 && !broken.length;
</script>

{#snippet copies(outcome: Outcome, toneIfWrong: Tone)}
  <td>
    <Badge tone={isCorrect(outcome) ? "success" : toneIfWrong}>{plural(outcome.received, "copy", "copies")}</Badge>
    {#if outcome.broken[0]}<small>{outcome.broken[0]}</small>{/if}
  </td>
{/snippet}

<PageHeader
  description="How many copies of one message does a recipient get when something fails? Each fault is injected once with all guards on, and once without the guard that prevents the damage. The drill runs the real engine in a separate process, on its own files."
>
  {#snippet actions()}
    {#if drill.value && (!run || run.end)}
      <ActionButton
        variant="primary"
        icon={Play}
        label="Run the drill"
        description="It uses some CPU time on this node's machine. Nothing is sent to anybody."
        reason="a drill"
        fields={[
          { name: "hop", label: "Inject faults at", options: [{ value: "", label: "Every hop" }, ...drill.value.hops] },
        ]}
        run={(confirmation, body) => request("POST", "/admin/api/drill", { ...confirmation, body }).then(() => "")}
      />
    {/if}
  {/snippet}
</PageHeader>

{#if drill.error}<ErrorState message={drill.error.message} onretry={drill.reload} />{/if}
{#if run}
  <div class="stack" style:--gap="8px">
    <div aria-live="polite">
      {#if !run.end}
        <Card
          title={scenes.length ? `${run.rows.length} of ${scenes.length} faults injected` : "Starting…"}
          label="Progress"
        >
          <Progress label="Progress" value={run.rows.length} max={scenes.length} />
        </Card>
      {:else if run.end.broken_off}<Callout tone="danger" title="The drill stopped early">
          {run.end.broken_off}.
        </Callout>
      {:else}
        <Callout
          tone={run.end.kept ? "success" : "danger"}
          title="With all guards on, {run.end.kept ? 'no' : 'a'} guarantee was violated."
        >
          Without their guard, {run.rows.filter((row) => !isCorrect(row.without)).length} of {run.rows.length} faults did
          damage.
        </Callout>
      {/if}
    </div>
    <small>
      Started by {run.by}, <Time at={run.started_at} /> · {formatDuration(run.heard_at - run.started_at)} on {run.node}
      {#if run.plan}· seed {run.plan.seed}{/if}
    </small>
  </div>
  {#if scenes.length}
    <Table
      label="Drill results"
      columns={[
        { label: "Hop", width: "11%" },
        { label: "Fault", width: "27%", phone: "full" },
        { label: "Guard", width: "27%", phone: "full" },
        { label: "With the guard", width: "14%" },
        "Without it",
      ]}
      rows={scenes.map((scene, index) => ({
        scene,
        result: run.rows[index],
        isRunning: index === run.rows.length && !run.end,
      }))}
    >
      {#snippet row({ scene, result, isRunning })}
        <td><b>{scene.hop}</b></td>
        <td>{scene.fault}<small>{DELIVERY_MODES[scene.class] ?? humanize(scene.class)}</small></td>
        <td>{scene.guard}<small>Off: {scene.off}</small></td>
        {#if result}
          {@render copies(result.with, result.with.broken.length ? "danger" : "neutral")}
          {@render copies(result.without, "warning")}
        {:else}
          <td>
            {#if isRunning}<Badge tone="info">Running</Badge>{:else}–{/if}
          </td>
          <td>–</td>
        {/if}
      {/snippet}
    </Table>
  {/if}
{:else if drill.hasLoaded}
  <EmptyState icon={FlaskConical} title="No drill has been run yet">
    {can("operate") ? "Run one to see each guard at work." : "An operator can start one."}
  </EmptyState>
{:else if !drill.error}<Skeleton />{/if}
