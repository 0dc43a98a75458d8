<!-- Draws a workflow from its trigger to its last step. Without a definition, it draws the steps that have runs. -->
<script lang="ts">
  import { TOPIC_WORKFLOW, type StepCounts, type Workflow } from "../api/workflows";
  import { link } from "../shell/router.svelte";
  import ErrorState from "../ui/ErrorState.svelte";
  import { describeSettings, describeStep } from "./definition/describe";
  import { findStep, kindOf } from "./definition/tree";
  import Flow from "./Flow.svelte";
  import { watchMessages } from "./messages.svelte";
  import NodeText from "./NodeText.svelte";
  import StepFigures from "./StepFigures.svelte";

  let { name, workflow, counts }: { name: string; workflow?: Workflow; counts: StepCounts[] } = $props();

  const messages = watchMessages(() => ({ workflow: name }));
  const messagesOf = (step: string) => Object.entries(messages.value?.steps ?? {}).find(([name]) => name === step)?.[1];
  const isTopic = $derived(name === TOPIC_WORKFLOW);
  const definition = $derived(
    workflow?.definition ?? { steps: isTopic ? [{ name: "send", send: { template: "the notification" } }] : [] },
  );
  const otherSteps = $derived(counts.filter((counted) => !findStep(definition, counted.name)));
  const settings = $derived.by(() => {
    if (workflow) return [...describeSettings(definition), `Version ${workflow.version.slice(0, 8)}`];
    return [
      isTopic
        ? "One notification to each subscriber of a topic."
        : "No published workflow has this name. Runs of a deleted workflow go on.",
    ];
  });
</script>

{#snippet figures(step: string)}
  <StepFigures counts={counts.find((counted) => counted.name === step)} messages={messagesOf(step)} />
{/snippet}

{#if messages.error}<ErrorState message={messages.error.message} onretry={messages.reload} />{/if}
<Flow {definition}>
  {#snippet trigger()}<div class="node"><NodeText kind="trigger" lines={settings}>Trigger</NodeText></div>{/snippet}
  {#snippet node({ step })}
    <div class="node">
      <NodeText kind={kindOf(step)} lines={describeStep(step)}>
        {step.name}
        {#if step.send && workflow}<a href={link("editor", step.send.template)}>Template</a>{/if}
      </NodeText>
      {@render figures(step.name)}
    </div>
  {/snippet}
  {#each otherSteps as counted (counted.name)}
    <div class="node earlier">
      <NodeText lines={["A step of an earlier version"]}>{counted.name}</NodeText>
      {@render figures(counted.name)}
    </div>
  {/each}
</Flow>
