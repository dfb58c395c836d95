/** Keeps the keyboard's focus in the page, so that no component has to. */

const parts = 'dialog, section, main, [tabindex="-1"]';

export function focusContent(): void {
  document.querySelector('main')?.focus({ preventScroll: true });
}

/** Returns whether no control has the focus, so that a component may take it. */
export function isFocusIdle(): boolean {
  return document.activeElement?.matches('body, main') ?? true;
}

/**
 * Moves the focus to the content after navigation, and to the nearest part that is left when its element is removed.
 * A component that knows a better place goes first, because layout effects run before the observer.
 */
export function keepFocus(): void {
  let path: HTMLElement[] = [];
  addEventListener('focusin', (event) => {
    path = event.composedPath().filter((target) => target instanceof HTMLElement);
  });
  addEventListener('hashchange', () => {
    if (document.activeElement?.closest('main') === null) focusContent();
  });
  new MutationObserver(() => {
    if (path[0]?.isConnected !== false || document.activeElement !== document.body) return;
    const part = path.find((element) => element.isConnected && element.matches(parts));
    path = [];
    part?.setAttribute('tabindex', '-1');
    part?.focus({ preventScroll: true });
  }).observe(document.body, { childList: true, subtree: true });
}
