<!-- One rule of a condition. -->
<script lang="ts">
  import X from "@lucide/svelte/icons/x";
  import type { KnownAttributes } from "../../api/attributes";
  import Button from "../../ui/Button.svelte";
  import Callout from "../../ui/Callout.svelte";
  import { plural } from "../../ui/format";
  import Select from "../../ui/Select.svelte";
  import {
    attributeOf,
    FACTS,
    fromLiteral,
    OPERATORS,
    takesValue,
    toLiteral,
    type Operator,
    type Rule,
  } from "../definition/conditions";
  import { warningAbout } from "./attribute-warnings";
  import { newRule, subjectOf, type Subject } from "./subjects";

  interface Props {
    label: string;
    rule: Rule;
    subjects: Subject[];
    attributes?: KnownAttributes;
    onchange: (rule: Rule) => void;
    onremove: () => void;
  }

  let { label, rule, subjects, attributes, onchange, onremove }: Props = $props();
  const id = $props.id();

  const OPERATOR_OPTIONS = Object.entries(OPERATORS).map(([value, label]) => ({ value: value as Operator, label }));

  const subject = $derived<Subject>(subjectOf(rule, subjects) ?? { value: rule.variable, label: rule.variable });
  const member = $derived(rule.variable.slice(subject.value.length));
  const factOptions = $derived(
    subject.facts?.flatMap((fact) =>
      (FACTS.get(fact) ?? []).map((label, index) => ({ value: `${fact} ${!index}`, label })),
    ),
  );
  const isAttribute = $derived(attributeOf(rule) !== undefined);
  const knownValues = $derived(attributes?.data.find(({ name }) => name === attributeOf(rule))?.values);
  const warning = $derived(attributes && warningAbout(rule, attributes));

  const change = (changes: Partial<Rule>) => onchange({ ...rule, ...changes, source: undefined });

  const setMember = (name: string) =>
    change({ variable: subject.value + name.replace(isAttribute ? /["\\]/g : /[^\w.]/g, "") });

  function setFact(option = "") {
    const [fact, operator] = option.split(" ");
    change({ variable: subject.value + fact, operator: operator as Operator });
  }
</script>

<div class="rule" role="group" aria-label={label}>
  <div class="parts">
    <Select
      aria-label="Subject"
      options={subjects.some(({ value }) => value === subject.value) ? subjects : [...subjects, subject]}
      bind:value={() => subject.value, (next) => onchange(newRule(subjects.find(({ value }) => value === next)))}
    />
    {#if factOptions}
      <Select aria-label="Outcome" options={factOptions} bind:value={() => `${member} ${rule.operator}`, setFact} />
    {:else}
      {#if subject.value.endsWith(".")}
        <input
          aria-label="Field"
          placeholder="Field"
          spellcheck="false"
          list={isAttribute ? `${id}-names` : undefined}
          bind:value={() => member, setMember}
        />
      {/if}
      <Select
        aria-label="Comparison"
        options={OPERATOR_OPTIONS}
        bind:value={() => rule.operator, (operator) => change({ operator })}
      />
      {#if takesValue(rule.operator)}
        <input
          aria-label="Value"
          placeholder="Value"
          list={isAttribute ? `${id}-values` : undefined}
          bind:value={() => fromLiteral(rule.literal), (text) => change({ literal: toLiteral(text) })}
        />
      {/if}
    {/if}
  </div>
  <Button variant="ghost" icon={X} aria-label="Remove rule" onclick={onremove} />
  {#if isAttribute}
    <datalist id="{id}-names">
      {#each attributes?.data ?? [] as { name, recipients } (name)}
        <option value={name}>{plural(recipients, "recipient")}</option>
      {/each}
    </datalist>
    <datalist id="{id}-values">
      {#each knownValues ?? [] as { value, recipients } (value)}
        <option {value}>{plural(recipients, "recipient")}</option>
      {/each}
    </datalist>
  {/if}
  {#if warning}
    {const { message, fix } = $derived(warning)}
    <div class="warning" role="status">
      <Callout tone="warning">
        <div class="row">
          {message}
          {#if fix}<Button size="sm" onclick={() => change(fix.changes)}>{fix.label}</Button>{/if}
        </div>
      </Callout>
    </div>
  {/if}
</div>

<style>
  .rule {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    gap: 2px;
    padding: 8px 2px 8px 8px;
    border-radius: var(--radius);
    background: var(--hover);
  }
  .warning {
    margin-top: 4px;
    overflow-wrap: anywhere;
  }
  .parts {
    display: flex;
    flex-wrap: wrap;
    gap: 6px;
    > :global(*) {
      flex: 1 1 150px;
      width: 0;
    }
    > input {
      flex-basis: 80px;
    }
  }
</style>
