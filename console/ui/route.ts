import { useLayoutEffect } from 'preact/hooks';
import { useEvent } from './hooks.ts';

/** The address `#/SECTION/PAGE?PARAMETERS`. It is in the fragment, so that reloads and bookmarks keep it. */
export interface Route {
  readonly section: string;
  readonly page: string;
  readonly parameters: URLSearchParams;
}

/** Returns the link to `SECTION` or `SECTION/PAGE`. */
export function hrefOf(path: string, parameters: Readonly<Record<string, string>> = {}): string {
  const query = new URLSearchParams(parameters).toString();
  return `#/${path}${query === '' ? '' : '?'}${query}`;
}

export function useRoute(): Route {
  useEvent(window, 'hashchange');
  const [path = '', ...query] = location.hash.slice(2).split('?');
  const [section = '', page = ''] = path.split('/');
  return { section, page, parameters: new URLSearchParams(query.join('?')) };
}

/** While `isOn`, a link to another page of the console calls `onLeave` and isn't followed. */
export function useLinkGuard(isOn: boolean, onLeave: (href: string) => void): void {
  useLayoutEffect(() => {
    if (!isOn) return undefined;
    const onClick = (event: MouseEvent): void => {
      const href = (event.target as Element).closest('a[href^="#/"]')?.getAttribute('href');
      const opensTab = event.ctrlKey || event.metaKey || event.shiftKey;
      if (typeof href !== 'string' || href === location.hash || opensTab || event.defaultPrevented) return;
      event.preventDefault();
      onLeave(href);
    };
    document.addEventListener('click', onClick);
    return () => document.removeEventListener('click', onClick);
  }, [isOn]);
}
