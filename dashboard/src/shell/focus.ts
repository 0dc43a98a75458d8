// Keeps the keyboard's place when the focused element leaves the page, as a removed row or a replaced screen does.

/** An attachment for `main`. The focus goes to the nearest remaining container that can take it. */
export function recoverFocus(main: HTMLElement): () => void {
  let path: EventTarget[] = [];
  const remember = (event: FocusEvent) => (path = event.composedPath());
  const isInPage = (target?: EventTarget): target is HTMLElement => target instanceof HTMLElement && target.isConnected;
  const observer = new MutationObserver(() => {
    if (document.activeElement !== document.body || isInPage(path[0])) return;
    path
      .filter(isInPage)
      .find((element) => element.hasAttribute("tabindex"))
      ?.focus({ preventScroll: true });
  });
  main.addEventListener("focusin", remember);
  observer.observe(main, { childList: true, subtree: true });
  return () => observer.disconnect();
}
