import { useEvent } from './hooks.ts';

/** The address `#/ROOM/PAGE?PARAMETERS`. It is in the fragment, so that reloads and bookmarks keep it. */
export interface Route {
  readonly room: string;
  readonly page: string;
  readonly parameters: URLSearchParams;
}

/** Returns the link to `ROOM` or `ROOM/PAGE`. */
export function hrefOf(path: string, parameters: Readonly<Record<string, string>> = {}): string {
  const query = new URLSearchParams(parameters).toString();
  return `#/${path}${query === '' ? '' : '?'}${query}`;
}

export function useRoute(): Route {
  useEvent(window, 'hashchange');
  const [path = '', ...query] = location.hash.slice(2).split('?');
  const [room = '', page = ''] = path.split('/');
  return { room, page, parameters: new URLSearchParams(query.join('?')) };
}
