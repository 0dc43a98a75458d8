// The example calls for an API key, a template and a workflow.
import type { Template } from "../api/templates";
import type { Definition, Workflow } from "../api/workflows";
import { META, SAMPLE } from "../editor/templates/files";
import type { KeyLimits } from "../settings/created-key.svelte";
import { channelLabel, factsOf, groupOf } from "../ui/channels";
import { toData } from "../workflows/data/rows";
import { sampleRows } from "../workflows/data/samples";
import { getAt, isObject } from "../workflows/definition/json";
import { fieldsRead } from "../workflows/definition/references";
import { allSteps } from "../workflows/definition/tree";
import { RECORD_ID, type ApiRequest, type Body } from "./snippets";

export interface Example {
  requests: ApiRequest[];
  /** What the user must know before running it. */
  notes: string[];
}

/** The prefix marks a test recipient, whom broadcasts leave out. */
const RECIPIENT_ID = "belfry-test:example-user";
const ACTOR = { id: "belfry-test:example-actor", name: "Maya Patel" };
const PLACEHOLDER_EMAIL = "you@example.com";
/** From the range that is reserved for fiction. */
const PLACEHOLDER_PHONE = "+12025550142";
const HELLO = { subject: "Hello from your code", text: "It works." };
const DEFAULT_CLASS = "transactional";
/** For a customised built-in template whose `meta.toml` names no class. */
const REQUIRED_CLASS_BY_TEMPLATE = new Map([
  ["login_code", "code"],
  ["password_reset", "security"],
  ["security_alert", "security"],
  ["receipt", "receipt"],
]);
/** The channels that a new profile can receive on, in order of preference. */
const PROFILE_CHANNELS = ["email", "inbox", "sms", "whatsapp"];

const KEY_NOTE =
  "Each run sends again, because it makes up a new record id for its idempotency key. In your application, use your own id, such as order-42. A repeat then sends nothing new.";
const OPT_OUT_NOTE =
  "People can opt out of the class transactional. If this message must arrive, use security or receipt.";
const CANCEL_KEY_NOTE =
  "Set cancel_key to what the messages are about, such as invoice-7, and sequence to that record’s version. A newer trigger then replaces this one, and you can cancel it.";

const sourceOf = (templates: Template[]) => templates.flatMap(({ files }) => Object.values(files)).join("\n");

/** `userName` is that of the signed-in user, who gets the messages if it is an email address. */
function profileFor(userName: string, channels: string[], templates: Template[]): Body {
  const names = Array.from(sourceOf(templates).matchAll(/belfry\.recipient\.attributes\.(\w+)/g), ([, name]) => name);
  return {
    name: "Ann Lee",
    email: /^[^\s@]+@[^\s@]+$/.test(userName) ? userName : PLACEHOLDER_EMAIL,
    phone: channels.some((channel) => factsOf(channel)?.usesPhone) ? PLACEHOLDER_PHONE : undefined,
    // As in previews, this value serves both as text and as a number.
    attributes: names.length ? Object.fromEntries(names.map((name) => [name, "1"])) : undefined,
  };
}

/** Stores the profile, and then makes the request that is addressed to it. */
function withProfile(profile: Body, request: ApiRequest, notes: string[]): Example {
  const placeholders = [PLACEHOLDER_EMAIL, PLACEHOLDER_PHONE].filter((text) => Object.values(profile).includes(text));
  const advice = placeholders.length ? ` Replace ${placeholders.join(" and ")} with your own.` : "";
  return {
    requests: [{ kind: "update_recipient", id: RECIPIENT_ID, body: profile }, request],
    notes: [
      `This stores a test recipient, whom broadcasts leave out, and then sends them a real message.${advice}`,
      ...notes,
    ],
  };
}

/** A first call that a key with these permissions may make. */
export function keyExample(permissions: string[], userName: string): Example {
  if (!permissions.includes("send")) {
    const path = permissions.includes("templates") ? "/v1/templates" : "/v1/notifications";
    return { requests: [{ kind: "list", path }], notes: ["This key cannot send, so the example reads a list."] };
  }
  const profile = profileFor(userName, ["email"], []);
  const body = {
    class: DEFAULT_CLASS,
    to: { recipient: RECIPIENT_ID },
    channels: ["email"],
    content: HELLO,
  };
  return withProfile(profile, { kind: "send", keySuffix: "/hello", body }, [KEY_NOTE]);
}

/** Such a key stores no profile. One for login codes or for certain templates gets no example. */
export function restrictedKeyExample(permissions: string[], only: KeyLimits, userName: string): Example | undefined {
  if (!permissions.includes("send")) return keyExample(permissions, userName);
  const className = only.classes ? only.classes.find((name) => name !== "code") : DEFAULT_CLASS;
  if (!className || only.templates) return undefined;
  const { email } = profileFor(userName, ["email"], []);
  const body = { class: className, to: { email }, channels: ["email"], content: HELLO };
  const advice = email === PLACEHOLDER_EMAIL ? ` Replace ${PLACEHOLDER_EMAIL} with your own.` : "";
  return {
    requests: [{ kind: "send", keySuffix: "/hello", body }],
    notes: [`This sends a real message.${advice}`, KEY_NOTE],
  };
}

/** Leaves out `belfry`, under which a sample can have values that Belfry itself supplies. */
function sampleData({ files }: Template): Body | undefined {
  const sample: unknown = JSON.parse(files[SAMPLE] ?? "{}");
  const members = Object.entries(isObject(sample) ? sample : {}).filter(([name]) => name !== "belfry");
  return members.length ? Object.fromEntries(members) : undefined;
}

function classOf({ name, files }: Template, sample?: Body): string {
  const ownClass = /^\s*class\s*=\s*["']([^"']+)/m.exec(files[META] ?? "")?.[1];
  // A digest class would wrap the items of a batch in items of its own.
  if (getAt(sample, ["items", 0, "data"])) return DEFAULT_CLASS;
  return ownClass ?? REQUIRED_CLASS_BY_TEMPLATE.get(name) ?? DEFAULT_CLASS;
}

export function templateExample(template: Template, userName: string): Example {
  const channels = template.channels.map(groupOf);
  const channel = PROFILE_CHANNELS.find((candidate) => channels.includes(candidate)) ?? channels[0] ?? "webhook";
  const data = sampleData(template);
  const body = {
    class: classOf(template, data),
    to: { recipient: RECIPIENT_ID },
    channels: [channel],
    template: template.name,
    data,
  };
  const profile = profileFor(userName, [channel], [template]);
  const request = { kind: "send", keySuffix: `/${template.name}`, body } as const;
  const notes = body.class === DEFAULT_CLASS ? [KEY_NOTE, OPT_OUT_NOTE] : [KEY_NOTE];
  if (/belfry\.(actor|steps)/.test(sourceOf([template]))) {
    notes.push("This template reads an actor or the results of steps, which it gets only when a workflow sends it.");
  }
  if (PROFILE_CHANNELS.includes(channel)) return withProfile(profile, request, notes);
  const address = channel === "push" ? "registered device" : `${channelLabel(channel).toLowerCase()} destination`;
  return { requests: [request], notes: [`Replace ${RECIPIENT_ID} with a recipient who has a ${address}.`, ...notes] };
}

/** Whether a run can still have something to send after the thing that it is about has changed. */
const canWait = (definition: Definition) =>
  allSteps(definition).some(({ delay, wait_for, batch }) => delay ?? wait_for ?? batch);

/** `templates` are the live versions of those that the workflow sends. */
export function workflowExample({ name, definition }: Workflow, templates: Template[], userName: string): Example {
  const channels = allSteps(definition).flatMap(({ send }) => send?.channels ?? []);
  const profile = profileFor(userName, channels, templates);
  const data = toData(sampleRows(definition, templates));
  const readsActor = sourceOf(templates).includes("belfry.actor") || fieldsRead(definition, "actor").length > 0;
  const actor = readsActor ? ACTOR : undefined;
  const isCancellable = canWait(definition);
  const body = {
    to: { recipients: [RECIPIENT_ID] },
    actor,
    data: Object.keys(data).length ? data : undefined,
    ...(isCancellable && { cancel_key: RECORD_ID, replace: true, sequence: 1 }),
  };
  const notes = isCancellable ? [KEY_NOTE, CANCEL_KEY_NOTE] : [KEY_NOTE];
  if (channels.some((channel) => !PROFILE_CHANNELS.includes(channel))) {
    notes.push("Push, chat and webhook messages are skipped until the recipient has a device or a destination.");
  }
  return withProfile(profile, { kind: "trigger", workflow: name, keySuffix: `/${name}/v1`, body }, notes);
}
