<!-- Draws a workflow from its trigger to its last step. Without a definition, it draws the steps that have runs. -->
<script lang="ts">
  import { TOPIC_WORKFLOW, type StepCounts, type Workflow } from "../api/workflows";
  import { link } from "../shell/router.svelte";
  import { formatNumber, humanize } from "../ui/format";
  import { describeStep, describeWindows, kindOf, toneOf } from "./labels";
  import StepIcon from "./StepIcon.svelte";

  let { name, workflow, counts }: { name: string; workflow?: Workflow; counts: StepCounts[] } = $props();

  const steps = $derived(workflow?.definition.steps ?? []);
  const otherSteps = $derived(counts.filter((counted) => !steps.some((step) => step.name === counted.name)));
</script>

{#snippet figures(counted?: StepCounts)}
  {const outcomes = $derived(Object.entries(counted?.outcomes ?? {}).filter(([, count]) => count))}
  <p class="figures">
    {#if counted?.waiting}<span class="now" data-tone="info">
        <b>{formatNumber(counted.waiting)}</b> waiting now
      </span>{/if}
    {#if counted?.failed}<a class="now" data-tone="danger" href={link("failed-runs")}>
        <b>{formatNumber(counted.failed)}</b> failed
      </a>{/if}
    {#each outcomes as [outcome, count] (outcome)}
      <span data-tone={toneOf(outcome) === "warning" ? "warning" : undefined}>
        <b>{formatNumber(count)}</b>
        {humanize(outcome)}
      </span>
    {:else}
      {#if !counted?.failed}<span>No runs</span>{/if}
    {/each}
  </p>
{/snippet}

<div class="diagram">
  <ol>
    <li>
      <StepIcon kind="trigger" />
      <div>
        <h3>Trigger</h3>
        {#if workflow}
          {const { description, zone, category, class: className } = $derived(workflow.definition)}
          <p>{description}</p>
          <small>
            {category ? `Category ${category}` : `Class ${className}`}{zone ? ` · ${zone}` : ""} · version {workflow.version.slice(
              0,
              8,
            )}
          </small>
        {:else if name === TOPIC_WORKFLOW}<p>One notification to each subscriber of a topic.</p>
        {:else}<p>No workflow has this name. Runs of a deleted workflow go on.</p>{/if}
      </div>
    </li>
    {#each steps as step (step.name)}
      {const { summary, expressions } = $derived(describeStep(step))}
      <li aria-label={step.name}>
        <StepIcon kind={kindOf(step)} />
        <div>
          <h3>
            {step.name}
            {#if step.send}<a href={link("editor", step.send.template)}>Template</a>{/if}
          </h3>
          <p>{summary}</p>
          {#each describeWindows(step) as window (window)}<small>{window}</small>{/each}
          {#each expressions as [label, source] (label)}<small>{label} <code>{source}</code></small>{/each}
        </div>
        {@render figures(counts.find((counted) => counted.name === step.name))}
      </li>
    {/each}
    {#each otherSteps as counted (counted.name)}
      <li class={{ earlier: name !== TOPIC_WORKFLOW }} aria-label={counted.name}>
        {#if name === TOPIC_WORKFLOW}<StepIcon kind="send" />{/if}
        <div>
          <h3>{counted.name}</h3>
          {#if name !== TOPIC_WORKFLOW}<p>A step of an earlier version</p>{/if}
        </div>
        {@render figures(counted)}
      </li>
    {/each}
  </ol>
</div>
<small>Counts cover the runs that are still on record, of all versions.</small>
