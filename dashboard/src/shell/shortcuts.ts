// The keyboard shortcuts that work on every screen.
import { focusAdjacentRow } from "../ui/rows";
import { overlays } from "./overlays.svelte";
import { link, navigate } from "./router.svelte";
import { SECTIONS, tabsOf } from "./routes";

export const PALETTE_KEYS = /Mac|iPhone|iPad/.test(navigator.userAgent) ? "⌘K" : "Ctrl K";

/** Where single keys are text, or have a meaning of their own. */
const KEY_CONSUMERS = "input, select, textarea, [role=dialog], [role=menu], .cm-editor";

const moveInMain = (step: 1 | -1) => () => focusAdjacentRow(document.querySelector("main") ?? document, step);

const ACTIONS = new Map<string, () => unknown>([
  ["/", () => (overlays.palette = true)],
  ["?", () => (overlays.shortcuts = true)],
  ["j", moveInMain(1)],
  ["k", moveInMain(-1)],
]);

let previousKey = "";

function goToSection(key: string): (() => void) | undefined {
  const section = SECTIONS.find((section) => section.key === key);
  const [tab] = section ? tabsOf(section.name) : [];
  return tab && (() => navigate(link(tab.name)));
}

export function handleShortcut(event: KeyboardEvent): void {
  const { key, target, ctrlKey, metaKey, altKey } = event;
  const followsG = previousKey === "g";
  previousKey = "";
  if (event.defaultPrevented || altKey || !(target instanceof Element) || target.closest("dialog")) return;
  if (key === "Escape") overlays.navigation = false;
  if (key === "k" && (ctrlKey || metaKey)) {
    event.preventDefault();
    overlays.palette = !overlays.palette;
  }
  if (ctrlKey || metaKey || target.closest(KEY_CONSUMERS)) return;
  previousKey = key;
  const action = followsG ? goToSection(key) : ACTIONS.get(key);
  if (!action) return;
  event.preventDefault();
  action();
}
