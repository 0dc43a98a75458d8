<!-- The diagram in the editor, on which steps are selected, added, moved and removed. -->
<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import { tick } from "svelte";
  import type { Definition, StepDefinition } from "../../api/workflows";
  import Menu from "../../ui/Menu.svelte";
  import Segmented from "../../ui/Segmented.svelte";
  import type { MenuEntry } from "../../ui/types";
  import { describeSettings, describeStep } from "../definition/describe";
  import type { Path } from "../definition/json";
  import { copyStep } from "../definition/references";
  import { NEW_STEPS } from "../definition/starters";
  import * as tree from "../definition/tree";
  import type { Placed } from "../definition/tree";
  import Flow from "../Flow.svelte";
  import { KINDS } from "../kinds";
  import NodeText from "../NodeText.svelte";
  import Sentence from "../../ui/Sentence.svelte";
  import type { Problem } from "./problems";
  import type { WorkingCopy } from "./working-copy.svelte";

  let { copy, warnings }: { copy: WorkingCopy; warnings: Problem[] } = $props();

  const { definition } = $derived(copy);
  let canvas: HTMLElement;
  let dragged = $state.raw<Placed>();
  let zoom = $state("100%");
  let hoveredGap = $state("");
  let announcement = $state("");

  async function apply(next: Definition | undefined, select: string | undefined, message: string) {
    if (!next) return;
    copy.edit(next, { select });
    announcement = message;
    await tick();
    canvas.querySelector<HTMLElement>("[aria-current]")?.focus();
  }

  const insert = (slot: Path, step: StepDefinition) =>
    apply(tree.insertStep(definition, slot, step), step.name, `Added ${step.name}.`);

  function move({ step: { name } }: Placed, next?: Definition) {
    const path = (next && tree.findStep(next, name)?.path) ?? [];
    const arm = path.length > 2 ? ` of path ${Number(path.at(-3)) + 1}` : "";
    apply(next, name, `${name} is now step ${Number(path.at(-1)) + 1}${arm}.`);
  }

  const remove = ({ step, path }: Placed) =>
    apply(tree.removeStep(definition, path), tree.stepsBefore(definition, path).at(-1)?.name, `Removed ${step.name}.`);

  const additions = (slot: Path): MenuEntry[] =>
    tree.STEP_KINDS.filter((kind) => tree.fitsAt(NEW_STEPS[kind], slot)).map((kind) => ({
      ...KINDS[kind],
      onselect: () => insert(slot, { ...NEW_STEPS[kind], name: tree.unusedName(NEW_STEPS[kind].name, definition) }),
    }));

  function actions(placed: Placed): MenuEntry[] {
    const { step, path } = placed;
    const isAt = (index: number) => definition.steps.at(index) === step;
    return [
      !isAt(0) && { label: "Move up", onselect: () => move(placed, tree.moveBy(definition, placed, -1)) },
      !isAt(-1) && { label: "Move down", onselect: () => move(placed, tree.moveBy(definition, placed, 1)) },
      {
        label: "Duplicate",
        onselect: () => insert(path.with(-1, Number(path.at(-1)) + 1), copyStep(definition, step)),
      },
      "separator",
      { label: step.branch ? "Remove with its paths" : "Remove", danger: true, onselect: () => remove(placed) },
    ];
  }

  function onkeydown(event: KeyboardEvent, placed?: Placed) {
    const direction = event.key === "ArrowDown" ? 1 : event.key === "ArrowUp" ? -1 : 0;
    if (placed && (event.key === "Delete" || event.key === "Backspace")) remove(placed);
    else if (placed && direction && event.altKey) move(placed, tree.moveBy(definition, placed, direction));
    else if (direction) {
      const nodes = [...canvas.querySelectorAll<HTMLElement>("h3 button")];
      nodes[nodes.indexOf(event.target as HTMLElement) + direction]?.focus();
    } else return;
    event.preventDefault();
  }

  /** The form follows the diagram, so it gets the focus from the keyboard, and on a screen where it is out of sight. */
  async function select(event: MouseEvent, name?: string) {
    copy.selectedName = name;
    await tick();
    const form = canvas.nextElementSibling as HTMLElement;
    if (event.detail === 0 || form.offsetTop > canvas.offsetTop) form.focus();
  }

  function startDrag(event: DragEvent, placed?: Placed) {
    event.dataTransfer?.setData("application/x-belfry-step", placed?.step.name ?? "");
    dragged = placed;
  }

  function dropHandlers(slot: Path, source: Placed) {
    return {
      ondragover(event: DragEvent) {
        event.preventDefault();
        hoveredGap = slot.join();
      },
      ondragleave: () => (hoveredGap = ""),
      ondrop() {
        move(source, tree.moveTo(definition, source, slot));
        dragged = undefined;
        hoveredGap = "";
      },
    };
  }

  $effect(() => {
    void [copy.selectedName, zoom];
    canvas.querySelector(".selected")?.scrollIntoView({ block: "nearest", inline: "nearest" });
  });
</script>

{#snippet node(placed?: Placed)}
  {const step = $derived(placed?.step)}
  {const selected = $derived(copy.selected?.step.name === step?.name)}
  {const problems = $derived(copy.problemsOf(step?.name))}
  <div
    class={["node", { selected, invalid: problems.length }]}
    role="presentation"
    draggable={!!placed}
    ondragstart={(event) => startDrag(event, placed)}
    ondragend={() => (dragged = undefined)}
  >
    <NodeText
      kind={step ? tree.kindOf(step) : "trigger"}
      lines={step ? describeStep(step) : describeSettings(definition)}
    >
      <button
        aria-current={selected || undefined}
        onclick={(event) => select(event, step?.name)}
        onkeydown={(event) => onkeydown(event, placed)}
      >
        {step?.name ?? "Trigger"}
      </button>
    </NodeText>
    {#if placed}<Menu label="Actions for {placed.step.name}" items={actions(placed)} />{/if}
    {#each [...problems, ...warnings.filter((warning) => warning.step === step?.name)] as problem, index (index)}
      <p class="notice" data-tone={index < problems.length ? "danger" : "warning"}>
        <Sentence text={problem.message} />
      </p>
    {/each}
  </div>
{/snippet}

<div class="board" style:--zoom={zoom} bind:this={canvas}>
  <h2 class="sr-only">Steps</h2>
  <Flow {definition} {node} onarm={select}>
    {#snippet trigger()}{@render node()}{/snippet}
    {#snippet gap(slot, place)}
      <Menu label="Kind of step" items={additions(slot)} align="start">
        {#snippet trigger(props)}<button {...props} class="add" aria-label="Add a step {place}" title="Add a step">
            <Plus size={14} />
          </button>{/snippet}
      </Menu>
      {#if dragged && tree.canMoveTo(dragged, slot)}
        <div class={["drop", { hovered: hoveredGap === slot.join() }]} {...dropHandlers(slot, dragged)}></div>
      {/if}
    {/snippet}
  </Flow>
  <div class="row spread">
    <small>Drag a step to move it, or press <kbd>Alt</kbd> with <kbd>↑</kbd> or <kbd>↓</kbd>.</small><Segmented
      label="Zoom"
      options={["50%", "75%", "100%"]}
      bind:value={zoom}
    />
  </div>
  <p class="sr-only" aria-live="polite">{announcement}</p>
</div>
