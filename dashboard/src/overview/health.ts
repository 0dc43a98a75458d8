// What needs an operator's attention, derived from the live snapshot.
import { countersBelow, sumCounters } from "../api/counters";
import { activeNodes, configWarnings, isSilent, STUCK_AFTER_MS, type Snapshot } from "../api/live";
import { describePause } from "../pauses/labels";
import { providerStatuses, queueStatuses, type ProviderStatus } from "../providers/status";
import { formatDuration, formatNumber, formatTime, plural } from "../ui/format";
import { adviceFor } from "./config-warnings";

export interface HealthIssue {
  isStanding?: boolean;
  tone: "danger" | "warning";
  text: string;
  /** The arguments of `link` for the screen that helps. */
  to: [string, ...string[]];
  query?: Record<string, string>;
  /** The provider, if the issue is that it is down. */
  outage?: ProviderStatus;
}

const DAY_MS = 86_400_000;
const CERTIFICATE_NOTICE_MS = 14 * DAY_MS;
const MAX_NAMED_PAUSES = 3;
/** Failures and rejections are reported once they are this share of all. */
const NOTABLE_SHARE = 0.05;
const BAD_ENDINGS = { failed: "failed", bounced: "bounced", expired: "expired", unknown: "had an unknown outcome" };
/** The endings that can be redriven. */
const DEAD_LETTER_KINDS: Record<string, string> = { failed: "delivery", expired: "expired" };

const danger = (text: string, ...to: HealthIssue["to"]): HealthIssue => ({ tone: "danger", text, to });
const warning = (text: string, ...to: HealthIssue["to"]): HealthIssue => ({ tone: "warning", text, to });

/** The store keeps its findings for a long time, but one is an issue only for a day after the last time it names. */
function isRecent(finding: string, now: number): boolean {
  const time = finding.match(/[\d-]{10} [\d:]{8}(?= UTC)/g)?.at(-1);
  return !time || Date.parse(`${time.replace(" ", "T")}Z`) >= now - DAY_MS;
}

function* storeIssues({ now, read_at, away, unfit, findings, restored_at, held_back }: Snapshot) {
  if (away) {
    const age = read_at ? `The figures here are ${formatDuration(now - read_at)} old.` : "There are no figures yet.";
    yield danger(`The store is not responding. ${age}`, "nodes");
  }
  if (unfit.length) yield danger(`The store is rejecting writes: ${unfit[0]}`, "nodes");
  const recent = findings.filter((finding) => isRecent(finding, now));
  if (recent.some((finding) => finding.includes("lost"))) {
    yield danger("The store lost its latest writes, for example in a failover. Notifications may be lost.", "nodes");
  } else if (recent[0]) yield danger(recent[0], "nodes");
  if (restored_at && held_back) {
    yield danger(`${plural(held_back, "message is", "messages are")} on hold after a restore from a backup.`, "nodes");
  } else if (restored_at) {
    yield danger(
      "The hold after a restore has not been released. Workflow runs and schedules may be waiting.",
      "nodes",
    );
  }
}

function* nodeIssues(snapshot: Snapshot) {
  const consequences = { worker: "nothing is sent", scheduler: "scheduled work does not run" };
  for (const [role, consequence] of Object.entries(consequences)) {
    if (!snapshot.away && !activeNodes(snapshot).some(({ roles }) => roles.includes(role))) {
      yield danger(`No node has the ${role} role, so ${consequence}.`, "nodes");
    }
  }
  for (const { node, at } of snapshot.nodes.filter((node) => isSilent(snapshot, node))) {
    yield warning(`Node ${node} has not reported for ${formatDuration(snapshot.now - at)}.`, "nodes");
  }
  if (snapshot.differing_sections.length) {
    yield warning(`The nodes' configurations differ in: ${snapshot.differing_sections.join(", ")}.`, "nodes");
  }
  if (snapshot.recent.overflow) yield warning("There are too many counters, so some charts are incomplete.", "nodes");
}

function* configIssues(snapshot: Snapshot, canChangeSettings: boolean) {
  const backupsInUse = Object.values(snapshot.orders).flatMap(({ backup }) => backup ?? []);
  for (const configWarning of configWarnings(snapshot)) {
    if (backupsInUse.some((name) => configWarning.text.startsWith(`providers.${name} is unused`))) continue;
    const { text, isUrgent, screen } = adviceFor(configWarning, snapshot.recent);
    yield (isUrgent ? danger : warning)(text, canChangeSettings && screen ? screen : "nodes");
  }
}

function outageOf(provider: ProviderStatus): HealthIssue | undefined {
  const { name, channel, circuit, isFailing, failureStreak, override, waiting } = provider;
  if (!circuit && !isFailing) return undefined;
  const state = circuit
    ? `${circuit.service ? "partly " : ""}stopped: ${circuit.hint}`
    : `failing: its last ${plural(failureStreak, "call")} failed`;
  // The failures of these channels may be those of a single customer's URL.
  const isWhole = circuit ? !circuit.service : !!channel && !["webhook", "chat"].includes(channel);
  const since = circuit?.since ? ` It stopped on ${formatTime(circuit.since)}.` : "";
  const backlog = waiting ? ` ${plural(waiting, "message is", "messages are")} waiting.` : "";
  const text = `Provider ${name} is ${state}.${backlog}${since}`;
  const isHandled = override.diverted && !waiting;
  return { ...(isWhole && !isHandled ? danger : warning)(text, "providers"), outage: provider };
}

function* providerIssues(provider: ProviderStatus, now: number) {
  const { name, override, oldestDueMs, calls, accepted, certificateExpiresAt } = provider;
  const outage = outageOf(provider);
  if (outage) yield outage;
  else {
    if (oldestDueMs > STUCK_AFTER_MS) {
      yield warning(`Messages for provider ${name} are up to ${formatDuration(oldestDueMs)} late.`, "providers");
    }
    if ((calls >= 10 || (calls >= 3 && !accepted)) && accepted < calls * 0.8) {
      const share = `${accepted ? `only ${formatNumber(accepted)}` : "none"} of ${formatNumber(calls)} calls`;
      yield warning(`Provider ${name} accepted ${share} in the last 15 minutes.`, "providers");
    }
  }
  if (override.diverted) yield warning(`Provider ${name} is diverted, so others send its messages.`, "providers");
  if (override.rate) {
    yield warning(`Provider ${name} is limited to ${plural(override.rate, "call")} per second.`, "providers");
  }
  if (certificateExpiresAt && certificateExpiresAt < now + CERTIFICATE_NOTICE_MS) {
    const when =
      certificateExpiresAt > now ? `expires in ${formatDuration(certificateExpiresAt - now)}` : "has expired";
    yield warning(`The certificate of provider ${name} ${when}.`, "providers");
  }
}

function* queueIssues(snapshot: Snapshot) {
  for (const { side, name, trouble, paused } of queueStatuses(snapshot)) {
    if (trouble) yield danger(`Event ${side} ${name} has a problem: ${trouble}.`, "queues");
    else if (paused) yield warning(`Event ${side} ${name} is paused.`, "queues");
  }
}

function* trafficIssues({ recent, parked }: Snapshot) {
  for (const [state, verb] of Object.entries(BAD_ENDINGS)) {
    const count = sumCounters(recent, `end/${state}`);
    if (count >= 3 && count >= sumCounters(recent, "end") * NOTABLE_SHARE) {
      const text = `${formatNumber(count)} messages ${verb} in the last 15 minutes.`;
      const kind = DEAD_LETTER_KINDS[state];
      yield kind ? { ...warning(text, "dead-letters"), query: { kind } } : warning(text, "activity", state);
    }
  }
  const refused = sumCounters(recent, "refused");
  if (refused >= 10 && refused >= sumCounters(recent, "in") * NOTABLE_SHARE) {
    yield warning(`${formatNumber(refused)} API requests were rejected in the last 15 minutes.`, "activity", "refused");
  }
  const dead = sumCounters(recent, ...countersBelow(recent, "event").map(([source]) => `event/${source}/dead_letter`));
  if (dead) yield warning(`${plural(dead, "event")} could not be accepted in the last 15 minutes.`, "dead-letters");
  if (parked) {
    const subject = plural(parked, "message is parked and needs", "messages are parked and need");
    yield warning(`${subject} a decision.`, "dead-letters");
  }
}

function* pauseIssues({ pauses }: Snapshot) {
  if (!pauses.length) return;
  const named = pauses.slice(0, MAX_NAMED_PAUSES).map(describePause);
  if (pauses.length > named.length) named.push(`${pauses.length - named.length} more`);
  yield warning(`Sending is paused for ${new Intl.ListFormat("en").format(named)}.`, "pauses");
}

export const FAILED_RUNS = warning("Workflow runs have failed in this environment.", "failed-runs");

/** The most serious issue is first. An outage comes before any warning about the configuration. */
export function healthIssues(snapshot: Snapshot, canChangeSettings = false): HealthIssue[] {
  const standing = Array.from(configIssues(snapshot, canChangeSettings), (issue) => ({ ...issue, isStanding: true }));
  const issues = [
    ...storeIssues(snapshot),
    ...nodeIssues(snapshot),
    ...providerStatuses(snapshot).flatMap((provider) => [...providerIssues(provider, snapshot.now)]),
    ...queueIssues(snapshot),
    ...trafficIssues(snapshot),
    ...pauseIssues(snapshot),
    ...standing,
  ];
  function rank(issue: HealthIssue): number {
    if (issue.tone === "danger") return issue.isStanding ? 2 : 0;
    return issue.outage && !issue.outage.override.diverted ? 1 : 3;
  }
  return issues.sort((a, b) => rank(a) - rank(b));
}
