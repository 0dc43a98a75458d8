// The people and references that the command palette finds while the user types.
import Hash from "@lucide/svelte/icons/hash";
import User from "@lucide/svelte/icons/user";
import { referencesWithNumber } from "../activity/references";
import { listActivity } from "../api/notifications";
import { listRecipients } from "../api/recipients";
import { recipientHref } from "../recipients/handles";
import type { Command, CommandGroup } from "./commands";
import { navigate } from "./router.svelte";
import { find, screenForId } from "./search.svelte";
import { can } from "./session.svelte";

const TYPING_PAUSE_MS = 200;
const MIN_LENGTH = 2;
const MAX_LENGTH = 255;
const MAX_PEOPLE = 8;

async function findPeople(query: string): Promise<Command[]> {
  const { data } = await listRecipients({ query, reveal: false });
  return [...new Map(data.map((row) => [row.id, row])).values()].slice(0, MAX_PEOPLE).map((row) => ({
    label: row.name ? `${row.name} (${row.id})` : row.id,
    detail: row.email ?? row.phone ?? undefined,
    icon: User,
    run: () => navigate(recipientHref(row)),
  }));
}

async function findReferences(text: string): Promise<Command[]> {
  const references = await referencesWithNumber(text);
  const pages = await Promise.all(references.map((reference) => listActivity({ reference })));
  return references
    .filter((_, index) => pages[index]?.data.length)
    .map((reference) => ({ label: `Reference ${reference}`, icon: Hash, run: () => find(reference) }));
}

/** Create it while a component initialises. A failure shows nothing, because the full search reports it. */
export class PaletteResults {
  groups = $state.raw<CommandGroup[]>([]);

  constructor(readText: () => string) {
    $effect(() => {
      const text = readText();
      this.groups = [];
      if (!can("help") || text.length < MIN_LENGTH || text.length > MAX_LENGTH || screenForId(text)) return;
      let isCurrent = true;
      const load = async (): Promise<void> => {
        const [references, people] = await Promise.all([findReferences(text), findPeople(text)]).catch(() => [[], []]);
        const groups = [
          { heading: "References", commands: references },
          { heading: "People", commands: people },
        ];
        if (isCurrent) this.groups = groups.filter(({ commands }) => commands.length);
      };
      const timer = setTimeout(() => void load(), TYPING_PAUSE_MS);
      return () => {
        isCurrent = false;
        clearTimeout(timer);
      };
    });
  }
}
