// Names for what a pause applies to.
import type { PauseKind } from "../api/pauses";

export const KIND_LABELS: Record<PauseKind, string> = {
  group: "Group",
  template: "Template",
  workflow: "Workflow",
  key: "API key",
  class: "Class",
  channel: "Channel",
  provider: "Provider",
  all: "Everything",
};

interface Subject {
  what: string;
  name?: string | null;
}

/** A broadcast's notifications are in a group that is named after its id. */
export const isBroadcast = ({ what, name }: Subject): boolean =>
  what === "group" && /^brc_[\da-f]{24}$/.test(name ?? "");

export const kindLabel = (subject: Subject & { what: PauseKind }): string =>
  isBroadcast(subject) ? "Broadcast" : KIND_LABELS[subject.what];

/** `names` has the display names of ids. */
export const nameOf = (id: string, names: Record<string, string> = {}): string =>
  (Object.hasOwn(names, id) && names[id]) || id;

/** For a sentence in which no display name is at hand. */
export function describePause(subject: Subject): string {
  if (isBroadcast(subject)) return "a broadcast";
  if (subject.what === "key") return "an API key";
  return subject.what === "all" ? "everything" : `the ${subject.what} ${subject.name}`;
}
