// Audit entries in words. The server stores a request as `METHOD PATH in TENANT/ENVIRONMENT field=value …`.
import { isBroadcast } from "../pauses/labels";

/** Returns the value of a request field, or "" if the entry lacks it. */
type Fields = (name: string) => string;

/** An action after "Tried to", and in the past tense. `$1` stands for the path's variable segment. */
type Wording = [attempted: string, done: string, object: string | ((field: Fields) => string)];

function pauseTarget(field: Fields): string {
  const [what, name] = [field("what"), field("name")];
  if (what === "all") return "all sending";
  if (isBroadcast({ what, name })) return `broadcast ${name}`;
  return what ? `${what === "key" ? "API key" : what} ${name}` : "sending";
}

function cancelledMessages(field: Fields): string {
  const source = field("group") || field("template") || field("asked_by");
  return source ? `the unsent messages of ${source}` : "unsent messages";
}

function changedUser(field: Fields): string {
  const role = field("role");
  return `user ${field("name")}${role === "none" ? " (removed)" : role && ` (role ${role})`}`;
}

/** The log has a keyed hash in place of the id. */
const person = (field: Fields): string => (field("recipient") ? `recipient ${field("recipient")}` : "");

const personInWorkspace = (field: Fields): string =>
  `${person(field) || "a recipient"}${field("brand") && ` in workspace ${field("brand")}`}`;

const promotedChanges = (field: Fields): string =>
  `changes${field("from") && ` from ${field("from")}`}${field("to") && ` to ${field("to")}`}`;

const PROVIDER_CHANGES = new Map([
  ["try_one", " (retry now)"],
  ["drain", " (limit rate)"],
  ["full_rate", " (remove limit)"],
  ["divert", " (divert)"],
  ["take_back", " (stop diverting)"],
]);

/** By section. A denial has the route's placeholder instead. */
const SETTING_NOUNS = {
  providers: "provider $1",
  channels: "the providers of channel $1",
  senders: "sender domain $1",
  environments: "environment $1",
  classes: "the settings of class $1",
  caps: "cap $1",
  "alerts.to": "alert target $1",
  http: "the public URL",
  outbox: "the rule for channels without a provider",
  "{section}": "a setting",
};

/** By route, with `*` for the variable segment. */
const WORDINGS = new Map<string, Wording>([
  ["POST /admin/api/password", ["change", "Changed", "their password"]],
  ["POST /v1/notifications/*/cancel", ["cancel", "Cancelled", "a notification"]],
  ["POST /v1/deliveries/*/redrive", ["redrive", "Redrove", "a message"]],
  ["POST /v1/deliveries/*/send-again", ["send", "Sent", "a message again"]],
  ["POST /v1/deliveries/*/resolve", ["resolve", "Resolved", "an unknown outcome"]],
  ["POST /v1/runs/*/redrive", ["redrive", "Redrove", "a workflow run"]],
  ["POST /v1/runs/*/discard", ["discard", "Discarded", "a workflow run"]],
  ["POST /v1/codes/unlock", ["unlock", "Unlocked", "one-time codes"]],
  ["POST /admin/api/codes/lift", ["lift", "Lifted", "a cap on one-time codes"]],
  ["POST /admin/api/codes/send", ["resend", "Resent", "a one-time code"]],
  ["POST /admin/api/caps/lift", ["lift", "Lifted", "a frequency cap"]],
  ["POST /v1/suppressions", ["add", "Added", "a suppression"]],
  ["POST /admin/api/stop-email", ["stop", "Stopped", (field) => `email to ${person(field) || "an address"}`]],
  ["DELETE /v1/suppressions/*", ["remove", "Removed", "a suppression"]],
  [
    "POST /admin/api/recipient/preferences",
    ["change", "Changed", (field) => `the preferences of ${personInWorkspace(field)}`],
  ],
  [
    "POST /admin/api/recipient/resubscribe",
    ["resubscribe", "Resubscribed", (field) => `${personInWorkspace(field)} to ${field("category") || "a category"}`],
  ],
  ["POST /admin/api/recipient/block", ["block", "Blocked", (field) => `all messages to ${personInWorkspace(field)}`]],
  ["POST /admin/api/recipient/profile", ["save", "Saved", (field) => `the profile of ${personInWorkspace(field)}`]],
  ["POST /admin/api/import", ["import", "Imported", "a file of recipients"]],
  ["POST /admin/api/recipient/unblock", ["unblock", "Unblocked", personInWorkspace]],
  ["PUT /v1/categories/*", ["save", "Saved", "category $1"]],
  ["DELETE /v1/categories/*", ["delete", "Deleted", "category $1"]],
  ["POST /admin/api/templates/*", ["send", "Sent", "a test of template $1"]],
  ["PUT /v1/templates/*", ["save", "Saved", "template $1"]],
  ["DELETE /v1/templates/*", ["unpublish or delete", "Unpublished or deleted", "template $1"]],
  ["POST /v1/templates/*/publish", ["publish", "Published", "template $1"]],
  ["POST /v1/templates/*/test", ["send", "Sent", "a test of template $1"]],
  ["PUT /v1/brands/*", ["save", "Saved", "brand $1"]],
  ["DELETE /v1/brands/*", ["delete", "Deleted", "brand $1"]],
  ["PUT /v1/brands/*/connections/slack", ["connect", "Connected", "brand $1 to Slack"]],
  ["DELETE /v1/brands/*/connections/slack", ["disconnect", "Disconnected", "brand $1 from Slack"]],
  ["PUT /v1/workflows/*", ["save", "Saved", "workflow $1"]],
  ["DELETE /v1/workflows/*", ["delete", "Deleted", "workflow $1"]],
  [
    "POST /v1/workflows/*/publish",
    ["publish", "Published", (field) => `${field("version") && "an earlier version of "}workflow $1`],
  ],
  ["POST /v1/workflows/*/test", ["send", "Sent", "a test of workflow $1"]],
  ["POST /v1/workflows/*/trigger", ["trigger", "Triggered", "workflow $1"]],
  ["POST /v1/workflows/*/events", ["send", "Sent", "an event to workflow $1"]],
  ["PUT /v1/workflows/*/draft", ["save", "Saved", "a draft of workflow $1"]],
  ["DELETE /v1/workflows/*/draft", ["discard", "Discarded", "the draft of workflow $1"]],
  ["POST /v1/promotions", ["promote", "Promoted", promotedChanges]],
  ["POST /v1/workflows/*/cancel", ["cancel", "Cancelled", "runs of workflow $1"]],
  ["GET /v1/triggers/*/data", ["view", "Viewed", "a trigger's data"]],
  ["POST /admin/api/drill", ["start", "Started", "a failure drill"]],
  ["POST /admin/api/outbox/*", ["view", "Viewed", "a message in the outbox"]],
  ["DELETE /v1/outbox", ["empty", "Emptied", "the outbox"]],
  ["POST /v1/test/reset", ["reset", "Reset", "the test environment"]],
  ["PUT /v1/outbox/misbehaviour", ["change", "Changed", "the outbox's simulated failures"]],
  ["POST /admin/api/messages/*", ["view", "Viewed", "a message's content"]],
  ["POST /admin/api/addresses", ["view", "Viewed", "a recipient's addresses"]],
  ["POST /admin/api/reload", ["reload", "Reloaded", "the configuration"]],
  ...Object.entries(SETTING_NOUNS).flatMap(([section, noun]): [string, Wording][] => [
    [`PUT /v1/settings/${section}/*`, ["save", "Saved", noun]],
    [`DELETE /v1/settings/${section}/*`, ["delete", "Deleted", noun]],
  ]),
  ["PUT /v1/settings/http/cors_origins", ["save", "Saved", "the allowed origins"]],
  ["DELETE /v1/settings/http/cors_origins", ["delete", "Deleted", "the allowed origins"]],
  ["POST /v1/settings/senders/*/check", ["check", "Checked", "sender domain $1"]],
  ["POST /v1/settings/providers/*/check", ["check", "Checked", "provider $1"]],
  ["POST /v1/settings/providers/*/test", ["send", "Sent", "a test through provider $1"]],
  ["POST /v1/settings/alerts.to/*/test", ["send", "Sent", "a test alert to $1"]],
  ["POST /admin/api/notes", ["add", "Added", "a note"]],
  [
    "POST /admin/api/providers/*",
    ["change", "Changed", (field) => `provider $1${PROVIDER_CHANGES.get(field("what")) ?? ""}`],
  ],
  ["POST /admin/api/reconcile", ["start", "Started", "a reconciliation"]],
  ["POST /v1/pauses", ["pause", "Paused", pauseTarget]],
  ["DELETE /v1/pauses/*", ["lift", "Lifted", "a pause"]],
  ["POST /v1/cancellations", ["cancel", "Cancelled", cancelledMessages]],
  ["GET /v1/dead-letters/*", ["view", "Viewed", "a dead letter's event"]],
  ["DELETE /v1/dead-letters/*", ["drop", "Dropped", "a dead letter"]],
  ["POST /v1/redrives", ["create", "Created", "a redrive"]],
  ["POST /v1/redrives/*/start", ["start", "Started", "a redrive"]],
  ["POST /v1/redrives/*/resume", ["resume", "Resumed", "a redrive"]],
  ["POST /v1/redrives/*/abort", ["abort", "Aborted", "a redrive"]],
  ["POST /v1/endpoints/*/enable", ["enable", "Enabled", "webhook endpoint $1"]],
  ["POST /v1/broadcasts", ["create", "Created", (field) => `broadcast ${field("name")}`]],
  ["PUT /v1/broadcasts/*/audience", ["set", "Set", "the audience of broadcast $1"]],
  ["POST /admin/api/broadcasts/*/sample", ["preview", "Previewed", "broadcast $1"]],
  ["POST /v1/broadcasts/*/start", ["start", "Started", "broadcast $1"]],
  ["POST /admin/api/broadcasts/*/time", ["reschedule", "Rescheduled", "broadcast $1"]],
  ["POST /v1/broadcasts/*/pause", ["pause", "Paused", "broadcast $1"]],
  ["POST /v1/broadcasts/*/resume", ["resume", "Resumed", "broadcast $1"]],
  ["POST /v1/broadcasts/*/abort", ["cancel", "Cancelled", "broadcast $1"]],
  ["POST /v1/schedules/*/pause", ["pause", "Paused", "schedule $1"]],
  ["POST /v1/schedules/*/resume", ["resume", "Resumed", "schedule $1"]],
  ["POST /v1/sources/*/pause", ["pause", "Paused", "event source $1"]],
  ["POST /v1/sources/*/resume", ["resume", "Resumed", "event source $1"]],
  ["POST /admin/api/users", ["change", "Changed", changedUser]],
  ["POST /admin/api/support-access", ["change", "Changed", "what support may do"]],
  ["POST /admin/api/invitations", ["invite", "Invited", changedUser]],
  ["POST /v1/keys", ["create", "Created", (field) => `API key ${field("name") || field("created")}`]],
  ["POST /v1/keys/*/roll", ["roll", "Rolled", "API key $1"]],
  ["DELETE /v1/recipients/*/block", ["unblock", "Unblocked", personInWorkspace]],
  ["POST /v1/preferences/*/resubscribe", ["resubscribe", "Resubscribed", personInWorkspace]],
  ["DELETE /v1/keys/*", ["revoke", "Revoked", "API key $1"]],
  ["POST /v1/exports", ["export", "Exported", "a person's data"]],
  ["POST /v1/erasures", ["erase", "Erased", "a person's data"]],
]);

/** The method, the collection, its variable segment, the command and the fields. */
const REQUEST = /^([A-Z]+) (\/(?:v1\/settings|v1|admin\/api)\/[^/ ]+)(?:\/([^/ ]+))?(\S*)(.*)$/s;
/** Quoted text is consumed whole, so that a value cannot pass for another field. */
const FIELD = /([^\s="]+)="((?:[^"\\]|\\.)*)"|"(?:[^"\\]|\\.)*"/g;

/** The keys that a change to a setting touched. A request's own field of that name is stored as `changed=…`. */
const CHANGED_KEYS = /^ in \S+ changed=([^"…=]*)$/;

function describeChangedKeys(text: string): string {
  const keys = CHANGED_KEYS.exec(text)?.[1];
  if (keys === undefined) return "";
  return keys ? `: changed ${keys.replaceAll(",", ", ")}` : ": nothing changed";
}

/** Quoted text is left out, so that a value cannot pass for the field. */
const isDryRun = (text: string): boolean => /\sdry_run=true(\s|$)/.test(text.replace(FIELD, ""));

function readFields(text: string): Fields {
  const matches = [...text.matchAll(FIELD)];
  return (name) => matches.find((match) => match[1] === name)?.[2]?.replace(/\\(["\\])/g, "$1") ?? "";
}

/** Returns nothing for an entry that is a sentence already, or a request without a wording. */
export function describeAction(entry: string, status?: number | null): string | undefined {
  const [, method, collection, segment, command, rest = ""] = REQUEST.exec(entry) ?? [];
  const wordingOf = (variable?: string) =>
    WORDINGS.get(`${method} ${collection}${variable ? `/${variable}` : ""}${command}`);
  const wording = wordingOf(segment) ?? wordingOf("*");
  if (!wording) return undefined;
  const [attempted, done, object] = wording;
  const text = typeof object === "string" ? object : object(readFields(rest));
  // A denial is stored with its route, which has a placeholder instead of the id.
  const subject = segment ? text.replace("$1", () => (segment.startsWith("{") ? "" : segment)) : text;
  const keys = method === "PUT" && collection?.startsWith("/v1/settings/") ? describeChangedKeys(rest) : "";
  if (isDryRun(rest)) return `Checked what it would do to ${attempted} ${subject}`.trim();
  // Without a status, it is not known whether the action was performed.
  return `${status && status < 300 ? done : `Tried to ${attempted}`} ${subject}`.trim() + keys;
}
