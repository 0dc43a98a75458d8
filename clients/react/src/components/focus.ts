/** Moves the focus out of a list item or button that is about to disappear, so that keyboard users keep their place. */
export function moveFocusFrom(element: Element | null): void {
  if (!element?.contains(element.ownerDocument.activeElement)) return;
  const neighbour = element.nextElementSibling ?? element.previousElementSibling;
  const controls = neighbour?.querySelector<HTMLElement>("a[href], button");
  (controls ?? element.closest<HTMLElement>("[tabindex='-1']"))?.focus({ preventScroll: true });
}
