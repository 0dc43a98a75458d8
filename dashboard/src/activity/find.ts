// Searches for text that may be any kind of identifier.
import type { Page } from "../api/client";
import { findDeadEvents, type DeadLetter } from "../api/events";
import { emptyIfInvalid, searchNotifications, type Filters, type Notification } from "../api/notifications";
import { findSuppressions, listRecipients, type RecipientRow, type Suppression } from "../api/recipients";
import { listRecipientRuns } from "../api/workflows";
import { can } from "../shell/session.svelte";
import { referencesWithNumber } from "./references";

const TEXT_FILTERS = ["address", "recipient", "reference", "group", "event_id", "provider_ref"];
const MAX_PEOPLE = 10;

interface Matches {
  rows: Notification[];
  hasMore: boolean;
}

export interface People {
  rows: RecipientRow[];
  hasMore: boolean;
  /** Someone who is not stored can have runs too. */
  withRuns: { id: string; name?: string | null }[];
}

export interface SearchResult extends Matches {
  people: People;
  suppressions: Suppression[];
  deadEvents: Page<DeadLetter>;
  /** If nothing matches, what another spelling of the address finds. */
  similar?: Notification[];
}

async function searchEveryField(text: string): Promise<Matches> {
  // Alone, or within a whole traceparent.
  const [traceId] = /\b[0-9a-f]{32}\b/.exec(text.toLowerCase()) ?? [];
  const searches: Filters[] = [
    ...TEXT_FILTERS.map((name) => ({ [name]: text })),
    ...(await referencesWithNumber(text)).map((reference) => ({ reference })),
    ...(/^[!-~]+$/.test(text) ? [{ keys: [text] }] : []),
    ...(traceId ? [{ trace_id: traceId }] : []),
  ];
  const pages = await Promise.all(searches.map((filters) => emptyIfInvalid(searchNotifications(filters))));
  const byId = new Map(pages.flatMap(({ data }) => data).map((row) => [row.id, row]));
  return {
    rows: [...byId.values()].sort((a, b) => b.created_at.localeCompare(a.created_at)),
    hasMore: pages.some((page) => page.next_cursor),
  };
}

async function searchPeople(text: string): Promise<People> {
  const { data, next_cursor } = await emptyIfInvalid(listRecipients({ query: text, reveal: can("operate") }));
  const rows = data.slice(0, MAX_PEOPLE);
  const candidates = rows.some(({ id }) => id === text) ? rows : [{ id: text }, ...rows];
  const runs = await Promise.all(candidates.map(({ id }) => emptyIfInvalid(listRecipientRuns(id))));
  return {
    rows,
    hasMore: data.length > rows.length || !!next_cursor,
    withRuns: candidates.filter((_, index) => runs[index]?.data.length),
  };
}

/** In lower case, without an email's `+tag`, and as an international phone number. */
function otherSpellings(text: string): string[] {
  const digits = text.replace(/\D/g, "").replace(/^00/, "");
  const spellings = [
    text.toLowerCase(),
    text.toLowerCase().replace(/\+[^@]*@/, "@"),
    digits.length > 6 && `+${digits}`,
  ];
  return [...new Set(spellings)].filter((spelling): spelling is string => !!spelling && spelling !== text);
}

export async function searchFor(text: string): Promise<SearchResult> {
  const [matches, people, suppressions, deadEvents] = await Promise.all([
    searchEveryField(text),
    searchPeople(text),
    findSuppressions(text),
    emptyIfInvalid(findDeadEvents(text)),
  ]);
  const others = matches.rows.length ? [] : await Promise.all(otherSpellings(text).map(searchEveryField));
  return { ...matches, people, suppressions, deadEvents, similar: others.find(({ rows }) => rows.length)?.rows };
}
