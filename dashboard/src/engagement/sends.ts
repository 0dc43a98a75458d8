// Works out which channels each template and workflow step uses, and what is tracked there.
import { listCategories, listClasses, type Category } from "../api/categories";
import type { EngagementFilter } from "../api/engagement";
import { listTemplates } from "../api/templates";
import { listWorkflows, type Definition, type Send as SendStep } from "../api/workflows";
import { allSteps } from "../workflows/definition/tree";
import type { Send } from "./stages";

/** What each class and category tracks. */
export const trackingByName = (classes: Record<string, string[]>, categories: Category[]): Map<string, string[]> =>
  new Map([
    ...Object.entries(classes),
    ...categories.map((category) => [category.name, category.track ?? classes[category.class] ?? []] as const),
  ]);

export const trackedBy = (send: SendStep, definition: Definition, tracking: Map<string, string[]>): string[] =>
  tracking.get(send.category ?? definition.category ?? send.class ?? definition.class ?? "") ?? [];

export async function listSends(): Promise<Send[]> {
  const [classes, categories, templates, workflows] = await Promise.all([
    listClasses(),
    listCategories(),
    listTemplates(Infinity),
    listWorkflows(),
  ]);
  const tracking = trackingByName(classes.track, categories);
  const steps = workflows.data.flatMap(({ name: workflow, definition }) =>
    allSteps(definition).flatMap(({ name: step, send }) => {
      if (!send) return [];
      const channels = send.channels ?? templates.find(({ name }) => name === send.template)?.channels ?? [];
      const track = trackedBy(send, definition, tracking);
      return { workflow, step, template: send.template, channels, track };
    }),
  );
  // A template that no workflow uses is sent directly, which can be in any category.
  const track = [...tracking.values()].flat();
  const direct = templates.filter(({ name }) => !steps.some(({ template }) => template === name));
  const sends = [...steps, ...direct.map(({ name, channels }) => ({ template: name, channels, track }))];
  return sends.map((send) => ({ ...send, unmeasured: classes.unmeasured }));
}

/** A broadcast's counts show which channels it used, so every stage is assumed to be possible. */
export async function broadcastSend(category: string): Promise<Send> {
  const [classes, categories] = await Promise.all([listClasses(), listCategories()]);
  const track = trackingByName(classes.track, categories).get(category) ?? [];
  return { isBroadcast: true, template: "", channels: ["email", "inbox"], track, unmeasured: classes.unmeasured };
}

export const sendsMatching = (sends: Send[], filter: EngagementFilter): Send[] =>
  sends.filter((send) =>
    (["workflow", "step", "template"] as const).every((name) => !filter[name] || send[name] === filter[name]),
  );
