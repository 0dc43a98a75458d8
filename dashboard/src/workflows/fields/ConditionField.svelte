<!-- Builds a condition from rules, or edits it as text. -->
<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import { listAttributes } from "../../api/attributes";
  import { can } from "../../shell/session.svelte";
  import Button from "../../ui/Button.svelte";
  import Fieldset from "../../ui/Fieldset.svelte";
  import { Resource } from "../../ui/resource.svelte";
  import Segmented from "../../ui/Segmented.svelte";
  import { attributeOf, formatRules, parseRules, type Rules } from "../definition/conditions";
  import type { FieldProps } from "./binding";
  import RuleRow from "./RuleRow.svelte";
  import { newRule, type Subject } from "./subjects";

  let { label, hint, value, error, onchange, subjects }: FieldProps & { subjects: Subject[] } = $props();

  const JOINERS = [
    { value: "and", label: "All rules" },
    { value: "or", label: "Any rule" },
  ] as const;

  let prefersText = $state(false);
  const parsed = $derived(parseRules(value));
  const lacksField = $derived(parsed?.rules.some(({ variable }) => variable.endsWith(".")));
  const needsAttributes = $derived(
    (can("edit") || can("broadcast")) && !!parsed?.rules.some((rule) => attributeOf(rule) !== undefined),
  );
  // Rules can be written without suggestions, so a failure to load them is not shown.
  const attributes = new Resource(async () => (needsAttributes ? listAttributes() : undefined));

  const change = (changes: Partial<Rules>) => parsed && onchange(formatRules({ ...parsed, ...changes }));

  function type(text: string) {
    prefersText = true;
    onchange(text);
  }
</script>

<Fieldset legend={label} {hint} error={error && lacksField ? "Enter the name of the field." : error}>
  {#if parsed && !prefersText}
    {const { rules, joiner } = $derived(parsed)}
    {#if rules.length > 1}
      <div class="row">
        <Segmented
          label="Rules that must hold"
          options={JOINERS}
          bind:value={() => joiner, (joiner) => change({ joiner })}
        />
      </div>
    {/if}
    {#each rules as rule, index (index)}
      <RuleRow
        label="Rule {index + 1}"
        {rule}
        {subjects}
        attributes={attributes.value}
        onchange={(next) => change({ rules: rules.with(index, next) })}
        onremove={() => change({ rules: rules.toSpliced(index, 1) })}
      />
    {/each}
  {:else}
    <textarea
      class="mono"
      rows="3"
      aria-label="Expression"
      aria-invalid={!!error}
      spellcheck="false"
      placeholder="data.total > 100 and not steps.mail.seen"
      bind:value={() => value, type}></textarea>
  {/if}
  {#if parsed}
    <div class="row spread">
      {#if !prefersText}<Button
          size="sm"
          icon={Plus}
          onclick={() => change({ rules: [...parsed.rules, newRule(subjects[0])] })}
        >
          Add rule
        </Button>{/if}
      <Button size="sm" variant="ghost" onclick={() => (prefersText = !prefersText)}>
        Edit as {prefersText ? "rules" : "text"}
      </Button>
    </div>
  {:else if !error}<small>Rules cannot express this condition, so it stays text.</small>{/if}
</Fieldset>
