// Reads and changes the channels and the description in meta.toml, and keeps its comments and other settings.
import type { Slot } from "./form";

const CHANNEL_LIST = /(?<=^[ \t]*channels\s*=\s*\[)(?:#[^\n]*\n|[^\]#])*(?=\])/m;
const COMMENT_OR_ITEM = /#.*|["'](\w+)["'](\s*,[ \t]*)?/g;
const DESCRIPTION = /(?<=^description\s*=\s*)"(?:[^"\\\p{Cc}]|\\["\\nt])*"(?!")/mu;

export function listedChannels(meta: string): string[] {
  const list = CHANNEL_LIST.exec(meta)?.[0] ?? "";
  return [...list.matchAll(COMMENT_OR_ITEM)].flatMap(([, name]) => name ?? []);
}

export const withListed = (meta: string, channel: string): string =>
  meta.replace(CHANNEL_LIST, (list) => {
    const last = [...list.matchAll(COMMENT_OR_ITEM)].findLast(([, name]) => name);
    if (!last) return `"${channel}"${list}`;
    const end = last.index + `"${last[1]}"`.length;
    return `${list.slice(0, end)}, "${channel}"${list.slice(end)}`;
  });

export const withoutListed = (meta: string, isRemoved: (channel: string) => boolean): string =>
  meta.replace(CHANNEL_LIST, (list) =>
    list.replace(COMMENT_OR_ITEM, (item, name?: string) => (name && isRemoved(name) ? "" : item)).replace(/, *$/, ""),
  );

/** A new key goes before the first table, so that the lines of the other keys keep their numbers. */
export const withClass = (meta: string, name: string): string =>
  `${meta}\n`.replace(/^[ \t]*class\s*=.*\n|^(?=[ \t]*\[)|(?![^])/m, () => `class = ${JSON.stringify(name)}\n`);

export function metaSlots(meta: string): Slot[] {
  const match = DESCRIPTION.exec(meta);
  if (!match) return [];
  const values = { description: JSON.parse(match[0]) };
  const to = match.index + match[0].length;
  return [{ from: match.index, to, values, encode: ({ description }) => JSON.stringify(description) }];
}
