import type { VNode } from 'preact';
import { Name } from '../ui/parts.tsx';

/** Says which names a rule's prefix covers, and warns if those are more than a folder's. */
export function Coverage({ prefix }: { readonly prefix: string }): VNode | null {
  if (prefix === '') return null;
  return prefix.endsWith('/') ? (
    <p class="quiet">
      This covers everything in the folder <Name text={prefix} />.
    </p>
  ) : (
    <p class="notice warn">
      This covers every name that begins with <Name text={prefix} />, also <Name text={`${prefix}-old.txt`} />
      . For one folder, end it with a slash.
    </p>
  );
}
