// Stand-ins for the people whom a role may not identify. The server leaves only the first character of their ids.

const FIRST_NAMES = "Alex Bo Cleo Dana Eli Finn Gabi Hana Ivo Jo Kai Lena Mika Noor Omar Pia Rui Sam Tess Uma".split(
  " ",
);

export const isMasked = (id?: string | null): boolean => /^.…$/su.test(id ?? "");

/** Replaces a masked id. The name depends on `seed`, such as the record's id, and says nothing about the person. */
export function personLabel(id: string, seed: string): string {
  if (!isMasked(id)) return id;
  const hash = [...seed].reduce((hash, character) => (hash * 31 + character.charCodeAt(0)) % 65_521, 0);
  return `${FIRST_NAMES[hash % FIRST_NAMES.length]} Sample`;
}
