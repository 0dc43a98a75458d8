// The state of each provider and queue, combined from all nodes.
import { countersBelow, sumCounters } from "../api/counters";
import {
  activeNodes,
  currentRates,
  type Circuit,
  type Flow,
  type Heartbeat,
  type Lane,
  type ProviderOverride,
  type Snapshot,
} from "../api/live";

export interface ProviderStatus {
  name: string;
  /** Absent for a provider that no channel uses, such as the outbox. */
  channel?: string;
  lanes: Lane[];
  /** The open circuit that covers most and is oldest. */
  circuit?: Circuit;
  override: ProviderOverride;
  /** The number of calls that have failed since one was last accepted, on any node. */
  failureStreak: number;
  acceptedAt: number;
  isFailing: boolean;
  /** The providers that its messages can be diverted to: those of its routes. */
  standIns: string[];
  /** The providers that no route uses, to which it can be diverted too. */
  backups: string[];
  isPaused: boolean;
  waiting: number;
  /** How long the oldest due delivery has been due. */
  oldestDueMs: number;
  callsPerSecond: number;
  /** `calls`, `accepted` and `meanLatencyMs` cover the last 15 minutes. */
  calls: number;
  accepted: number;
  meanLatencyMs?: number;
  rateLimit?: number;
  certificateExpiresAt?: number;
}

const FAILING_AFTER_CALLS = 3;

function latestCallsTo(name: string, nodes: Heartbeat[]) {
  const latest = nodes.flatMap((node) => node.latest_calls[name] ?? []);
  const acceptedAt = Math.max(0, ...latest.map(({ accepted_at }) => accepted_at ?? 0));
  const failed = latest.filter(({ failed_at }) => (failed_at ?? 0) > acceptedAt);
  return { acceptedAt, failureStreak: failed.reduce((total, { failures }) => total + failures, 0) };
}

/** Every provider that a channel uses, has a backlog, was called recently or is in `otherNames`, by name. */
export function providerStatuses(snapshot: Snapshot, otherNames: string[] = []): ProviderStatus[] {
  const nodes = activeNodes(snapshot);
  const rates = currentRates(snapshot);
  const readAt = snapshot.read_at ?? snapshot.now;
  const names = new Set([
    ...otherNames,
    ...Object.keys(snapshot.providers),
    ...snapshot.lanes.filter((lane) => lane.waiting).map((lane) => lane.provider),
    ...countersBelow(snapshot.recent, "call").map(([name]) => name),
  ]);
  return [...names].sort().map((name) => {
    const lanes = snapshot.lanes.filter((lane) => lane.provider === name);
    const calls = sumCounters(snapshot.recent, `call/${name}`);
    const [circuit] = nodes
      .flatMap((node) => node.circuits)
      .filter(({ provider }) => provider === name)
      .sort((a, b) => Number(!!a.service) - Number(!!b.service) || a.since - b.since);
    const latestCalls = latestCallsTo(name, nodes);
    const waiting = lanes.reduce((total, lane) => total + lane.waiting, 0);
    const standIns = snapshot.stand_ins[name] ?? [];
    return {
      ...latestCalls,
      isFailing: latestCalls.failureStreak >= FAILING_AFTER_CALLS && calls + waiting > 0,
      standIns,
      backups: (snapshot.backups[name] ?? []).filter((backup) => !standIns.includes(backup)),
      name,
      channel: snapshot.providers[name],
      lanes,
      circuit,
      override: snapshot.orders[name] ?? {},
      isPaused: snapshot.pauses.some((pause) => pause.what === "provider" && pause.name === name),
      waiting,
      oldestDueMs: Math.max(0, ...lanes.map((lane) => readAt - (lane.oldest_due ?? Infinity))),
      callsPerSecond: sumCounters(rates, `call/${name}`),
      calls,
      accepted: sumCounters(snapshot.recent, `call/${name}/accepted`),
      meanLatencyMs: calls ? (snapshot.recent[`ms/${name}`] ?? 0) / calls : undefined,
      rateLimit: nodes.map((node) => node.lasting.paces[name]).find(Boolean),
      certificateExpiresAt: nodes.map((node) => node.lasting.certificates[name]).find(Boolean),
    };
  });
}

/** Each source and sink once. If any node reports a problem with it, that report is the one kept. */
export function queueStatuses(snapshot: Snapshot): Flow[] {
  const flows = activeNodes(snapshot)
    .flatMap((node) => node.flows)
    .sort((a, b) => Number(!!a.trouble) - Number(!!b.trouble));
  return [...new Map(flows.map((flow) => [`${flow.side}/${flow.name}`, flow])).values()];
}
