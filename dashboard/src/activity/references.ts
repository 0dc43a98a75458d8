// Finds a reference such as `order-1042` by its number. No index has the number alone, so the search tries the prefixes
// that recent references use.
import { listClasses } from "../api/categories";
import { listActivity } from "../api/notifications";

const MAX_PREFIXES = 8;

/** The references that `text` may be the number of. Each class is read apart, so that a campaign hides no receipts. */
export async function referencesWithNumber(text: string): Promise<string[]> {
  const [, word = "", number] = /^(?:(\p{L}+) )?#?(\d+)$/u.exec(text) ?? [];
  if (!number) return [];
  const { classes } = await listClasses();
  const pages = await Promise.all(classes.map((name) => listActivity({ class: name })));
  const references = pages.flatMap(({ data }) => data).filter(({ reference, recipient }) => reference !== recipient);
  const prefixes = new Set(references.flatMap(({ reference }) => /^(.*\D)\d+$/.exec(reference ?? "")?.[1] ?? []));
  const candidates = [...prefixes].filter((prefix) => prefix.toLowerCase().includes(word.toLowerCase()));
  return [...candidates.slice(0, MAX_PREFIXES), ""].map((prefix) => prefix + number).filter((found) => found !== text);
}
