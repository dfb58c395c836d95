/** Access to one bucket or folder, whose policy the gateway writes. */
import type { VNode } from 'preact';
import type { Session } from '../api/session.ts';
import { reachableBuckets } from '../buckets/summary.ts';
import { useLoaded } from '../ui/hooks.ts';

const maxSuggestions = 1000;
const accesses = [
  ['write', 'Read and write', 'list, download, upload and delete'],
  ['read', 'Read only', 'list and download'],
  ['upload', 'Write only', 'upload and replace, but see nothing'],
] as const;

export async function prefixPolicy(
  session: Session,
  place: Readonly<Record<string, string>>,
): Promise<string> {
  const query = new URLSearchParams({ access: 'read', ...place }).toString();
  return (await session.json<{ document: string }>(`/account/prefix-policy?${query}`)).document;
}

/** Radio buttons for the field `access`. */
export function AccessChoices(): VNode {
  return (
    <>
      {accesses.map(([access, title, hint]) => (
        <label>
          <input type="radio" name="access" value={access} defaultChecked={access === 'write'} />
          <span>
            {title} <small>{hint}</small>
          </span>
        </label>
      ))}
    </>
  );
}

/** The names are only suggestions, so a field also works if they can't be listed. */
export function BucketSuggestions({
  session,
  id,
}: {
  readonly session: Session;
  readonly id: string;
}): VNode {
  const buckets = useLoaded((signal) => reachableBuckets(session, signal), []).value?.buckets ?? [];
  return (
    <datalist id={id}>
      {buckets.slice(0, maxSuggestions).map(({ name }) => (
        <option value={name} />
      ))}
    </datalist>
  );
}
