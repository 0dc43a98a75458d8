// Names, addresses and subjects, for the roles that may see them. They are kept only while they are on the screen.
import { MAX_IDS_PER_REQUEST, readSummaries, type ContentSummary } from "../api/notifications";
import { can } from "../shell/session.svelte";
import { Resource } from "../ui/resource.svelte";

type Summaries = Record<string, ContentSummary | undefined>;

/** Asks only about the ids that `known` lacks, and stops when a request brings nothing new. */
async function complete(ids: string[], known: Summaries): Promise<Summaries> {
  const summaries = Object.fromEntries(ids.map((id) => [id, known[id]]));
  for (;;) {
    const missing = ids.filter((id) => !summaries[id]).slice(0, MAX_IDS_PER_REQUEST);
    const found = missing.length ? await readSummaries(missing) : {};
    if (!missing.some((id) => found[id])) return summaries;
    Object.assign(summaries, found);
  }
}

/** Call it while a component initialises. */
export function summariesOf(ids: () => string[]): Resource<Summaries> {
  let known: Summaries = {};
  return new Resource(async () => (known = can("help") ? await complete(ids(), known) : {}));
}
