// Suggests a trigger's data, from the samples of a workflow's templates and from what its expressions read.
import { hasDraft, readTemplate, type Template } from "../../api/templates";
import type { Definition } from "../../api/workflows";
import { getAt, isObject } from "../definition/json";
import { dataListsRead, fieldsRead } from "../definition/references";
import { allSteps, followsBatch, placedSteps } from "../definition/tree";
import { toRows, withSuggestions, type Row } from "./rows";
import { sampleTimes } from "./times";

export const templateNames = (definition: Definition): string[] => [
  ...new Set(allSteps(definition).flatMap(({ send }) => send?.template || [])),
];

/** The template's draft if it has one, and otherwise what is sent now. */
async function readNewest(name: string): Promise<Template | undefined> {
  const latest = await readTemplate(name, "latest");
  const wasRolledBack = latest?.origin && latest.latest !== latest.live && !(await hasDraft(latest));
  return wasRolledBack ? readTemplate(name, "live") : latest;
}

/** Leaves out those that cannot be read, which the workflow's validation reports. */
export async function readTemplates(names: string[], version: "live" | "newest"): Promise<Template[]> {
  const read = (name: string) => (version === "live" ? readTemplate(name, version) : readNewest(name));
  const templates = await Promise.all(names.map((name) => read(name).catch(() => undefined)));
  return templates.filter((template) => template !== undefined);
}

export function sampleRows(definition: Definition, templates: Template[]): Row[] {
  const fromTemplates = placedSteps(definition).flatMap(({ step, path }) => {
    const files = templates.find(({ name }) => name === step.send?.template)?.files ?? {};
    const data = getAt(
      JSON.parse(files["sample.json"] ?? "{}"),
      followsBatch(definition, path) ? ["items", 0, "data"] : [],
    );
    // The built-in templates greet each recipient by their own name, unless the data has one.
    const usesOwnName = Object.values(files).some((text) => text.includes("set name = belfry.recipient.name"));
    return toRows(isObject(data) ? data : {}).filter(
      ({ name }) => !name.startsWith("belfry.") && !(usesOwnName && name === "name"),
    );
  });
  return withSuggestions(
    [],
    [
      ...sampleTimes(definition),
      ...fromTemplates,
      ...dataListsRead(definition).map((name) => ({ name, value: "[]" })),
      ...fieldsRead(definition, "data.").map((name) => ({ name, value: "1" })),
    ],
  );
}
