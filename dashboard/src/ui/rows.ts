// Keyboard navigation between rows.

/** Moves the focus to the first link or button of the next (1) or previous (-1) row. Returns whether it moved. */
export function focusAdjacentRow(container: ParentNode, step: 1 | -1): boolean {
  const rows = [...container.querySelectorAll("tbody tr, [data-row]")].filter((row) => row.querySelector("a, button"));
  const next = rows[rows.findIndex((row) => row.contains(document.activeElement)) + step];
  next?.querySelector<HTMLElement>("a, button")?.focus();
  return next !== undefined;
}
