import type { Session } from '../api/session.ts';
import { useLoaded, type Loaded } from '../ui/hooks.ts';

/** Pause between two readings of a page that is watched. */
export const pollMs = 3000;

/** Follows the answer of an admin route. */
export function usePolled<T>(session: Session, path: string, everyMs = pollMs): Loaded<T> {
  return useLoaded((signal) => session.json<T>(path, { signal }), [path], everyMs);
}

export function post<T>(session: Session, path: string, body?: object): Promise<T> {
  const json = body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } };
  return session.json<T>(path, { method: 'POST', ...json });
}
