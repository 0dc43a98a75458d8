// Searching from the command palette.
import { refreshAll } from "../ui/resource.svelte";
import { link, navigate } from "./router.svelte";

/** What the user last searched for. It may be an address, so it is kept in memory and never in the URL. */
export const search = $state({ text: "" });

const SCREENS_BY_ID_PREFIX = new Map([
  ["ntf", "notification"],
  ["dlv", "notification"],
  ["trg", "trigger"],
  ["run", "run"],
]);

/** The screen that shows the record with this id, if `text` is one. */
export const screenForId = (text: string): string | undefined =>
  SCREENS_BY_ID_PREFIX.get(/^(\w{3})_[0-9a-f]{24}$/.exec(text)?.[1] ?? "");

/** Opens the record that `text` is the id of, or else the search results. */
export function find(text: string): void {
  const screen = screenForId(text);
  search.text = text;
  navigate(screen ? link(screen, text) : link("find"));
  refreshAll();
}
