// The form of a simulation, and the scenario that it stands for.
import type { Definition } from "../../api/workflows";
import { browserTimeZone } from "../../ui/time-zones";
import { emptyRows, filled, toData, withSuggestions, type Row } from "../data/rows";
import { fieldsRead } from "../definition/references";
import { allSteps, awaitedEvents } from "../definition/tree";

export interface Action {
  /** A scenario event's kind, and after a space its step or event: `clicked welcome`. */
  what: string;
  /** Since the start. */
  after: string;
  rows: Row[];
  /** Only for the actions in `SEQUENCED_ACTIONS`. */
  sequence?: Sequence;
}

/** The value of a number input, which is null once it has been cleared. */
type Sequence = number | null;

export interface Person {
  id: string;
  name: string;
  zone: string;
  locale: string;
  frequency: string;
  attributes: Row[];
  actions: Action[];
}

export interface PlayForm {
  /** In the browser's time zone. Empty means now. */
  start: string;
  /** The triggers' `start_at`, likewise. */
  startAt?: string;
  actor: string;
  brand: string;
  sequence?: Sequence;
  data: Row[];
  /** The data fields that were suggested before, which stay away once the user removes them. */
  suggested: string[];
  people: Person[];
  answers: { step: string; fails: boolean; rows: Row[] }[];
}

export const NAMES = ["Ann", "Ben", "Cleo", "Dev", "Elif", "Finn", "Gita", "Hugo"];

export const SEQUENCED_ACTIONS = ["replace", "cancel_all"];

const TOPIC = "everyone";
const CANCEL_KEY = "play";

const RECEIPTS = {
  seen: "Sees",
  clicked: "Clicks a link in",
  opened: "Opens",
  delivered: "Receives",
  failed: "Fails to receive",
};

export function actionOptions(definition: Definition): { value: string; label: string }[] {
  const steps = allSteps(definition);
  return [
    ...awaitedEvents(definition).map((event) => ({ value: `event ${event}`, label: `Causes the event ${event}` })),
    ...steps
      .filter(({ send }) => send)
      .flatMap(({ name }) =>
        Object.entries(RECEIPTS).map(([fact, verb]) => ({ value: `${fact} ${name}`, label: `${verb} ${name}` })),
      ),
    { value: "trigger", label: "Gets another trigger" },
    { value: "replace", label: "Replaces the trigger for everyone" },
    { value: "cancel_all", label: "Cancels the trigger for everyone" },
    { value: "update", label: "Gets new attributes" },
    { value: "cancel", label: "Has their runs cancelled" },
    ...(steps.some(({ batch }) => batch?.drop_muted) ? [{ value: "mute", label: "Mutes the topic" }] : []),
  ];
}

/** The fields that the workflow reads from what an action brings. */
export function rowsOfAction(definition: Definition, what: string): Row[] {
  if (what === "update") return emptyRows(fieldsRead(definition, "recipient.attributes."));
  const wait = allSteps(definition).find(({ wait_for }) => wait_for && what === `event ${wait_for.event}`);
  return wait ? emptyRows(fieldsRead(definition, `steps.${wait.name}.data.`)) : [];
}

/** The first thing that the workflow reacts to, or else another trigger. */
export function newAction(definition: Definition): Action {
  const read = fieldsRead(definition, "steps.").map((field) => field.split(".").reverse().join(" "));
  const what =
    actionOptions(definition).find(({ value }) => value.startsWith("event ") || read.includes(value))?.value ??
    "trigger";
  return { what, after: "5m", rows: rowsOfAction(definition, what) };
}

export function addPerson({ people }: PlayForm, definition: Definition, actions: Action[] = []): void {
  const name = NAMES.find((name) => !people.some(({ id }) => id === name.toLowerCase()));
  if (!name) return;
  people.push({
    id: name.toLowerCase(),
    name,
    zone: browserTimeZone() ?? "",
    locale: "",
    frequency: "daily",
    attributes: rowsOfAction(definition, "update"),
    actions,
  });
}

export function suggestData(form: PlayForm, sample: Row[]): void {
  const fresh = sample.filter(({ name }) => !form.suggested.includes(name));
  form.data = withSuggestions(form.data, fresh);
  form.suggested.push(...fresh.map(({ name }) => name));
}

/** Adds what the definition needs, and keeps what the user entered. A new form has one person who reacts and one who does not. */
export function adaptForm(form: PlayForm, definition: Definition): void {
  if (!form.people.length) {
    const action = newAction(definition);
    const matters = action.what !== "trigger" || allSteps(definition).some((step) => step.batch ?? step.throttle);
    if (matters) addPerson(form, definition, [action]);
    addPerson(form, definition);
  }
  for (const person of form.people)
    person.attributes = withSuggestions(person.attributes, rowsOfAction(definition, "update"));
  form.answers = allSteps(definition)
    .filter((step) => step.fetch)
    .map(({ name }) => {
      const { fails = false, rows = [] } = form.answers.find(({ step }) => step === name) ?? {};
      return {
        step: name,
        fails,
        rows: withSuggestions(rows, emptyRows(fieldsRead(definition, `steps.${name}.data.`))),
      };
    });
}

export function renameInForm({ people, answers }: PlayForm, from: string, to: string): void {
  for (const answer of answers) if (answer.step === from) answer.step = to;
  for (const action of people.flatMap(({ actions }) => actions)) {
    const [kind = "", step] = action.what.split(" ");
    if (kind in RECEIPTS && step === from) action.what = `${kind} ${to}`;
  }
}

const toAttributes = (rows: Row[]) => Object.fromEntries(filled(rows).map(({ name, value }) => [name.trim(), value]));

const triggerOf = ({ actor, brand, data, startAt }: PlayForm, to: object, changes: Row[] = []) => ({
  to,
  start_at: startAt ? new Date(startAt).toJSON() : undefined,
  actor: actor ? { id: "actor", name: actor } : undefined,
  brand: brand || undefined,
  data: toData([...data, ...changes]),
  cancel_key: CANCEL_KEY,
});

/** A trigger can have a sequence only if it replaces others. */
function firstTriggerOf(form: PlayForm): object {
  const trigger = triggerOf(form, { topics: [TOPIC] });
  return typeof form.sequence === "number" ? { ...trigger, replace: true, sequence: form.sequence } : trigger;
}

function eventOf(form: PlayForm, recipient: string, action: Action): object {
  const { what, rows } = action;
  const [kind = "", target] = what.split(" ");
  const at = action.after || undefined;
  const sequence = action.sequence ?? undefined;
  if (kind === "replace") {
    return { at, trigger: { ...triggerOf(form, { topics: [TOPIC] }, rows), replace: true, sequence } };
  }
  if (kind === "cancel_all") return { at, cancel: { cancel_key: CANCEL_KEY, sequence } };
  const fields: Record<string, object> = {
    event: { event: target, recipient, data: toData(rows) },
    trigger: triggerOf(form, { recipients: [recipient] }, rows),
    update: { recipient, attributes: toAttributes(rows) },
    cancel: { cancel_key: CANCEL_KEY, recipients: [recipient] },
    mute: { recipient, topic: TOPIC },
  };
  return { at, [kind]: fields[kind] ?? { recipient, step: target } };
}

export function toScenario(form: PlayForm, definition: Definition): object {
  const categories = allSteps(definition).flatMap(({ send }) => send?.category ?? definition.category ?? []);
  const possible = actionOptions(definition).map(({ value }) => value);
  const profileOf = ({ name, zone, locale, frequency, attributes }: Person) => ({
    name: name || undefined,
    time_zone: zone || undefined,
    locale: locale || undefined,
    frequency: Object.fromEntries(categories.map((category) => [category, frequency])),
    attributes: toAttributes(attributes),
  });
  return {
    start: new Date(Date.parse(form.start) || new Date().setSeconds(0, 0)).toISOString(),
    recipients: Object.fromEntries(form.people.map((person) => [person.id, profileOf(person)])),
    topics: { [TOPIC]: form.people.map(({ id }) => id) },
    fetch: Object.fromEntries(
      form.answers.map(({ step, fails, rows }) => [step, fails ? { failed: true } : { data: toData(rows) }]),
    ),
    events: [
      { trigger: firstTriggerOf(form) },
      ...form.people.flatMap(({ id, actions }) =>
        actions.filter(({ what }) => possible.includes(what)).map((action) => eventOf(form, id, action)),
      ),
    ],
  };
}
