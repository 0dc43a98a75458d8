// Finds what is sending now: unfinished broadcasts, and the busiest groups, templates and API keys.
import { listBroadcasts, type Broadcast } from "../api/broadcasts";
import { listUpTo, request } from "../api/client";
import type { PauseKind } from "../api/pauses";
import type { ApiKey } from "../settings/created-key.svelte";
import { can } from "../shell/session.svelte";
import { nameOf } from "./labels";
import type { StopTarget } from "./stop";

export interface Source extends StopTarget {
  /** How many of the latest notifications are its own. */
  count: number;
  broadcast?: Broadcast;
  /** Only an admin can know this of a key. */
  isRevoked?: boolean;
}

interface LatestNotifications {
  data: { group?: string; template?: { name: string }; asked_by?: string }[];
  names: Record<string, string>;
}

const SAMPLE_SIZE = 100;
const MAX_SOURCES = 8;
const MAX_KEYS = 500;

function busiest({ data, names }: LatestNotifications): Source[] {
  const sources = new Map<string, Source>();
  const count = (what: PauseKind, name?: string) => {
    if (!name) return;
    const source = sources.get(`${what}/${name}`) ?? { what, name, label: nameOf(name, names), count: 0 };
    sources.set(`${what}/${name}`, { ...source, count: source.count + 1 });
  };
  for (const { group, template, asked_by } of data) {
    count("group", group);
    count("template", template?.name);
    if (asked_by?.startsWith("key_")) count("key", asked_by);
  }
  return [...sources.values()].sort((a, b) => b.count - a.count);
}

/** Broadcasts are first. `sampled` is the number of notifications that were counted. */
export async function findSources(): Promise<{ sources: Source[]; sampled: number }> {
  const [latest, broadcasts, keys] = await Promise.all([
    request<LatestNotifications>("POST", "/admin/api/activity", { body: { limit: SAMPLE_SIZE } }),
    listBroadcasts(),
    can("administer") ? listUpTo<ApiKey>("/v1/keys", MAX_KEYS) : [],
  ]);
  const unfinished = broadcasts
    .filter(({ state }) => state === "running" || state === "paused")
    .map((broadcast): Source => {
      const { id, name } = broadcast;
      return { what: "group", name: id, label: name, broadcastId: id, broadcast, count: 0 };
    });
  const others = busiest(latest).filter(({ name }) => !unfinished.some(({ broadcastId }) => broadcastId === name));
  for (const source of others) source.isRevoked = keys.some(({ id, revoked_at }) => id === source.name && revoked_at);
  return { sources: [...unfinished, ...others.slice(0, MAX_SOURCES)], sampled: latest.data.length };
}
