import type { VNode } from 'preact';
import type { Entry } from '../../api/s3.ts';
import { Name } from '../../ui/parts.tsx';

const maxNames = 8;

/** Returns the name that confirms a deletion: that of a single object or folder if it can be typed, or else the bucket's. */
export function confirmationOf(bucket: string, [first, second]: readonly Entry[]): string {
  const name = first?.key.replace(/\/$/, '').split('/').at(-1) ?? '';
  return second === undefined && /^\S+(?: \S+)*$/.test(name) ? name : bucket;
}

/** Lists the first of the objects and folders that a dialog is about. */
export function EntryNames({ entries }: { readonly entries: readonly Entry[] }): VNode {
  return (
    <ul class="names" tabIndex={0} aria-label="Items">
      {entries.slice(0, maxNames).map(({ key, object }) => (
        <li>
          <Name text={key || 'The bucket'} />
          {object === undefined && <strong> and everything in it</strong>}
        </li>
      ))}
      {entries.length > maxNames && <li>and {(entries.length - maxNames).toLocaleString('en')} more</li>}
    </ul>
  );
}
