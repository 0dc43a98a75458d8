// The settings that `belfry init` writes, for those who have no configuration file. See config/starter.toml.in.
import { entriesOf, entryNamed, listAt } from "../api/settings";
import type { Entry, Settings, Values } from "../api/settings";

export interface Change {
  entry: Entry;
  values: Values;
}

export interface Recommendation {
  title: string;
  text: string;
  /** The label of the button that applies it. */
  action: string;
  /** Saved in this order. After a failure, the recommendation is offered again with those that remain. */
  changes: Change[];
}

const CAP_NAME = "per_recipient";
const CAP = {
  per: "recipient",
  count: "notifications",
  channels: ["email", "sms"],
  limit: 5,
  window: "1h",
  on_limit: "defer",
};
const CAPPED_CLASSES = ["transactional", "digest", "marketing"];

/** Leaves out what the file or a variable sets, and what is already in effect. */
const pending = (changes: Change[]): Change[] =>
  changes.filter(({ entry, values }) => {
    const isLocked = entry.read_only || Object.keys(values).some((key) => key in entry.read_only_keys);
    return !isLocked && Object.entries(values).some(([key, value]) => entry.values[key] !== value);
  });

const exists = ({ values }: Entry) => Object.keys(values).length > 0;

/** The first provider of a channel is used at once, so the channel needs no change. */
export function inboxChanges(settings: Settings): Change[] {
  const entry = entryNamed(settings, "providers", "bell");
  return exists(entry) ? [] : [{ entry, values: { kind: "inbox" } }];
}

/** A cap of the user's own, or a class whose caps they have set, shows that they have made their choice. */
function capChanges(settings: Settings): Change[] {
  if (entriesOf(settings, "caps").some(({ name }) => name !== CAP_NAME)) return [];
  const cap = entryNamed(settings, "caps", CAP_NAME);
  const classes = entriesOf(settings, "classes").filter(
    (entry) => CAPPED_CLASSES.includes(entry.name) && !listAt(entry, "caps").length && !("caps" in entry.stored),
  );
  const classChanges = pending(classes.map((entry) => ({ entry, values: { caps: [CAP_NAME] } })));
  return classChanges.length && !exists(cap) ? [{ entry: cap, values: CAP }, ...classChanges] : classChanges;
}

function environmentChanges(settings: Settings): Change[] {
  const staging = entryNamed(settings, "environments", "staging");
  return pending([
    { entry: entryNamed(settings, "environments", "test"), values: { inbox: true } },
    // An existing staging environment may have an allow list in place of the outbox.
    { entry: staging, values: exists(staging) ? { inbox: true } : { outbox: true, inbox: true } },
  ]);
}

/** Returns those that are not in effect yet. */
export function recommendationsFor(settings: Settings): Recommendation[] {
  const recommendations = [
    {
      title: "Prepare the test and staging environments",
      text: "Their API keys get in-app inboxes of their own. In a new staging environment, as in test, all other messages go to the outbox.",
      action: "Prepare both",
      changes: environmentChanges(settings),
    },
    {
      title: "Limit how much one person gets",
      text: "Each recipient gets at most 5 emails or SMS an hour, and later ones wait. Login codes, security messages and receipts are not limited. Alerts from Alertmanager or Apprise are, unless their target has another class.",
      action: "Add the cap",
      changes: capChanges(settings),
    },
  ];
  return settings.editable ? recommendations.filter(({ changes }) => changes.length) : [];
}
