// The snapshot of the whole installation that `/admin/api/live` streams. Times are Unix milliseconds.
import { mergeCounters, type Counters } from "./counters";

export interface Lane {
  provider: string;
  priority: "high" | "normal" | "low";
  waiting: number;
  due: number;
  sending: number;
  oldest_due: number | null;
}

/** An open circuit breaker. With `service`, it covers only that part of the provider. */
export interface Circuit {
  provider: string;
  service: string | null;
  since: number;
  hint: string;
  cause: string;
}

/** An event source or sink. */
export interface Flow {
  side: "source" | "sink";
  name: string;
  lag: number | null;
  paused: boolean;
  trouble: string | null;
}

export interface Heartbeat {
  node: string;
  version: string;
  /** Separated by commas. */
  roles: string;
  started_at: number;
  at: number;
  /** A hash of each section. */
  configuration?: { sections: Record<string, string> };
  /** About the node's configuration. */
  warnings?: { text: string; is_serious: boolean }[];
  /** What the node counted in the last `over_ms`. */
  counters: Counters;
  over_ms: number;
  /** Rate limits and certificate expiry times by provider, and the clock's offset from the store's. */
  lasting: { paces: Record<string, number>; certificates: Record<string, number>; skew_ms?: number };
  /** By provider. `failures` counts the failed calls since `accepted_at`. */
  latest_calls: Record<string, { accepted_at: number | null; failed_at: number | null; failures: number }>;
  circuits: Circuit[];
  flows: Flow[];
}

export interface ProviderOverride {
  diverted?: boolean;
  /** The otherwise unused provider that it is diverted to. */
  backup?: string;
  /** Whether the diversion includes the messages that may have arrived. */
  diverts_unconfirmed?: boolean;
  rate?: number | null;
}

export interface Snapshot {
  now: number;
  /** When the store was last read. */
  read_at: number | null;
  /** The store's error, while it is unavailable. */
  away: string | null;
  /** Reasons why the store rejects writes. */
  unfit: string[];
  findings: string[];
  store: { at: string; durability: string };
  lanes: Lane[];
  parked: number;
  restored_at: number | null;
  held_back: number;
  /** Counters of the last 15 minutes. */
  recent: Counters;
  nodes: Heartbeat[];
  /** The sections of the configuration that are not the same on every running node. */
  differing_sections: string[];
  orders: Record<string, ProviderOverride>;
  /** The channel of each configured provider. */
  providers: Record<string, string>;
  /** The providers that each one can be diverted to. */
  stand_ins: Record<string, string[]>;
  /** The unused providers that each one could be diverted to. */
  backups: Record<string, string[]>;
  pauses: { what: string; name: string | null; tenant: string | null }[];
  /** The shortest deduplication window. */
  window_s: number | null;
}

/** A delivery that has been due for longer is stuck. */
export const STUCK_AFTER_MS = 120_000;

const SILENT_AFTER_MS = 15_000;

export const isSilent = (snapshot: Snapshot, node: Heartbeat): boolean =>
  !snapshot.away && snapshot.now - node.at > SILENT_AFTER_MS;

export const activeNodes = (snapshot: Snapshot): Heartbeat[] =>
  snapshot.nodes.filter((node) => !isSilent(snapshot, node));

export interface ConfigWarning {
  text: string;
  isSerious: boolean;
}

/** Each distinct warning of the active nodes. It names its nodes, unless all have it. */
export function configWarnings(snapshot: Snapshot): ConfigWarning[] {
  const nodes = activeNodes(snapshot);
  const distinct = new Map(
    nodes.flatMap(({ warnings = [] }) => warnings).map(({ text, is_serious }) => [text, is_serious]),
  );
  return [...distinct].map(([text, isSerious]) => {
    const names = nodes.filter(({ warnings }) => warnings?.some((own) => own.text === text)).map(({ node }) => node);
    return { text: `${text}${names.length < nodes.length ? ` (on ${names.join(", ")})` : ""}.`, isSerious };
  });
}

/** Counts per second, over all nodes. */
export const currentRates = (snapshot: Snapshot): Counters =>
  mergeCounters(
    activeNodes(snapshot).map(({ counters, over_ms }) =>
      Object.fromEntries(Object.entries(counters).map(([name, count]) => [name, (count * 1000) / over_ms])),
    ),
  );
