<!-- Lays out a definition from its trigger to its end, with the arms of each branch side by side. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import type { Definition, StepDefinition } from "../api/workflows";
  import { describeArm } from "./definition/describe";
  import type { Path } from "./definition/json";
  import type { Placed } from "./definition/tree";
  import Sentence from "../ui/Sentence.svelte";

  interface Props {
    definition: Definition;
    trigger: Snippet;
    node: Snippet<[Placed]>;
    /** Drawn on the line wherever a step could be inserted. It gets that path, and the place in words. */
    gap?: Snippet<[Path, string]>;
    /** Makes the arms' labels buttons. It gets the name of the branch. */
    onarm?: (event: MouseEvent, branch: string) => void;
    children?: Snippet;
  }

  let { definition, trigger, node, gap, onarm, children }: Props = $props();

  function centre(element: HTMLElement) {
    element.scrollLeft = (element.scrollWidth - element.clientWidth) / 2;
  }
</script>

{#snippet sequence(steps: StepDefinition[], parent: Path, end: string)}
  <ol class="bare">
    {#each steps as step, index (step.name)}
      {const path = $derived([...parent, "steps", index])}
      <li aria-label={step.name}>
        <div class="line arrow">{@render gap?.(path, `before ${step.name}`)}</div>
        {@render node({ step, path })}
        {#if step.branch}
          <div class="line"></div>
          <div class="arms">
            {#each step.branch as arm, at (at)}
              <div class="arm" role="group" aria-label="Path {at + 1} of {step.name}">
                <div class="line"></div>
                {#if onarm}<button class="pill" onclick={(event) => onarm(event, step.name)}>
                    <Sentence text={describeArm(arm)} />
                  </button>{:else}<p class="pill"><Sentence text={describeArm(arm)} /></p>{/if}
                {@render sequence(arm.steps ?? [], [...path, "branch", at], `to path ${at + 1} of ${step.name}`)}
              </div>
            {/each}
            {#if step.branch.at(-1)?.if !== undefined}
              <div class="arm">
                <div class="line"></div>
                <p class="pill">Otherwise</p>
                <div class="line last"></div>
              </div>
            {/if}
          </div>
        {/if}
      </li>
    {/each}
  </ol>
  <div class="line last">{@render gap?.([...parent, "steps", steps.length], end)}</div>
{/snippet}

<!-- svelte-ignore a11y_no_noninteractive_tabindex -->
<div class="diagram" role="group" aria-label="Diagram" tabindex="0" {@attach centre}>
  <div class="flow">
    {@render trigger()}
    {@render sequence(definition.steps, [], "at the end")}
    <p class="pill">End</p>
    {@render children?.()}
  </div>
</div>
