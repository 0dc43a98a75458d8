// The expressions of a definition, and the steps and variables that they read.
import type { Definition, StepDefinition } from "../../api/workflows";
import { STRING_LITERAL } from "./conditions";
import { getAt, isEqual, parsePath, setAt, type Path } from "./json";
import { allSteps, findStep, placedSteps, unusedName } from "./tree";

const CONDITION_FIELDS = ["if", "stop_if", "batch.drop_if", "wait_for.condition"];
const TEMPLATE_FIELDS = [
  "batch.key",
  "throttle.key",
  "delay.until",
  "send.expires_at",
  "send.collapse",
  "send.version",
  "wait_for.until",
  "fetch.url",
];

// Each pattern also matches string literals, so that it skips what is inside them.
const TAG = new RegExp(String.raw`\{\{(?:${STRING_LITERAL}|[^"'])*?\}\}`, "g");
const STEP_REFERENCE = new RegExp(
  String.raw`${STRING_LITERAL}|(?<![\w.])(steps\s*(?:\.\s*|\[\s*["']))(\w+)(["']\s*\])?`,
  "g",
);
const VARIABLE = new RegExp(String.raw`${STRING_LITERAL}|\w+(?:\.\w+)*`, "g");
const LIST_OPERAND = new RegExp(String.raw`${STRING_LITERAL}|\bin\s+data\.(\w+(?:\.\w+)*)`, "g");

function expressionsOf(definition: Definition): { path: Path; text: string; isTemplate: boolean }[] {
  return placedSteps(definition).flatMap((placed) => {
    const armFields = (placed.step.branch ?? []).map((_, index) => `branch.${index}.if`);
    return [...CONDITION_FIELDS, ...TEMPLATE_FIELDS, ...armFields].flatMap((field) => {
      const path = [...placed.path, ...parsePath(field)];
      const text = getAt(definition, path);
      return typeof text === "string" ? [{ path, text, isTemplate: TEMPLATE_FIELDS.includes(field) }] : [];
    });
  });
}

/** Renames a step, also in every condition, key and URL that reads it. */
export function renameStep(definition: Definition, from: string, to: string): Definition {
  const placed = findStep(definition, from);
  if (!placed) return definition;
  const rename = (code: string) =>
    code.replace(STEP_REFERENCE, (match, start, name, end = "") => (name === from ? start + to + end : match));
  return expressionsOf(definition).reduce(
    (renamed, { path, text, isTemplate }) =>
      setAt(renamed, path, isTemplate ? text.replace(TAG, rename) : rename(text)),
    setAt(definition, [...placed.path, "name"], to),
  );
}

/** The steps that have another name in `after`, and are otherwise the same. */
export function findRenames(before: Definition, after: Definition): { from: string; to: string }[] {
  const added = allSteps(after).filter(({ name }) => !findStep(before, name));
  for (const step of allSteps(before).filter(({ name }) => !findStep(after, name))) {
    const to = added.find((other) => isEqual({ ...other, name: step.name }, step))?.name;
    if (to) return [{ from: step.name, to }, ...findRenames(renameStep(before, step.name, to), after)];
  }
  return [];
}

/** Copies a step under new names. References between the steps of a branch lead to their copies. */
export function copyStep(definition: Definition, step: StepDefinition): StepDefinition {
  let copy: Definition = { steps: [step] };
  for (const { name } of allSteps(copy)) copy = renameStep(copy, name, unusedName(name, definition, copy));
  return copy.steps[0] ?? step;
}

/** The fields that expressions read below `prefix`, such as `plan` for `data.`. */
export function fieldsRead(definition: Definition, prefix: string): string[] {
  const variables = expressionsOf(definition)
    .flatMap(({ text, isTemplate }) => (isTemplate ? (text.match(TAG) ?? []) : [text]))
    .flatMap((code) => code.match(VARIABLE) ?? []);
  const isParent = (name: string) => variables.some((other) => other.startsWith(`${name}.`));
  return [...new Set(variables)]
    .filter((name) => name.startsWith(prefix) && !isParent(name))
    .map((name) => name.slice(prefix.length));
}

/** The data fields that conditions use as lists, such as `mentions` in `recipient.id in data.mentions`. */
export const dataListsRead = (definition: Definition): string[] =>
  expressionsOf(definition)
    .flatMap(({ text }) => [...text.matchAll(LIST_OPERAND)])
    .flatMap(([, name]) => name ?? []);
