// The templates, classes and categories that a definition can name.
import { listCategories, listClasses } from "../../api/categories";
import { listTemplates, type Template } from "../../api/templates";
import type { Definition } from "../../api/workflows";
import { trackedBy, trackingByName } from "../../engagement/sends";
import { Resource } from "../../ui/resource.svelte";
import { readTemplates, sampleRows, templateNames } from "../data/samples";
import { fieldsRead } from "../definition/references";
import { allSteps, findStep } from "../definition/tree";
import type { Problem } from "./problems";

export type Catalog = ReturnType<typeof loadCatalog>;

const isDraft = ({ version, latest, live }: Template): boolean => version === latest && version !== live;

/** Call it while a component initialises. */
export function loadCatalog(definition: () => Definition) {
  const lists = new Resource(async () => {
    const [templates, categories, { classes, track }] = await Promise.all([
      listTemplates(Infinity),
      listCategories(),
      listClasses(),
    ]);
    return { templates, categories, classes, track };
  });
  // Text, so that the templates are read again only when their names change.
  const usedNames = $derived(templateNames(definition()).sort().join("\n"));
  const used = new Resource(() => readTemplates(usedNames.split("\n").filter(Boolean), "newest"));

  /** What is valid, but unlikely to do what the author expects. */
  function warnings(fromServer: Problem[]): Problem[] {
    const workflow = definition();
    const own = allSteps(workflow).flatMap(({ name, send }) => {
      if (!send || !lists.value) return [];
      const template = used.value?.find(({ name }) => name === send.template);
      const source = Object.values(template?.files ?? {}).join("\n");
      const missing = source.match(/(?<=belfry\.steps\.)\w+/g)?.find((step) => !findStep(workflow, step));
      const tracked = trackedBy(send, workflow, trackingByName(lists.value.track, lists.value.categories));
      const facts = fieldsRead(workflow, `steps.${name}.`);
      const untracked = (["clicks", "opens"] as const).find(
        (kind) => facts.includes(kind.replace(/s$/, "ed")) && !tracked.includes(kind),
      );
      const trackingAdvice =
        untracked &&
        (send.channels?.includes("email") ?? true) &&
        `A later step depends on its ${untracked}. Choose or create a category that tracks them, unless your provider reports them.`;
      const messages = [
        template?.origin &&
          isDraft(template) &&
          "Its template has a newer draft. The published version is the one that is sent and promoted.",
        missing && `Its template reads the step \`${missing}\`, which does not exist.`,
        trackingAdvice,
      ];
      return messages.flatMap((message) =>
        message
          ? { step: name, field: "send", message, code: message === trackingAdvice ? "not_tracked" : undefined }
          : [],
      );
    });
    // Missing tracking is shown at the step whose category decides it, and also without a valid draft.
    const isRepeated = ({ code }: Problem) => code === "not_tracked" && own.some((other) => other.code === code);
    return [...own, ...fromServer.filter((warning) => !isRepeated(warning))];
  }

  return { lists, used, warnings, sampleData: () => sampleRows(definition(), used.value ?? []) };
}
