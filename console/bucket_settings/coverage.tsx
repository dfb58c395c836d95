import type { VNode } from 'preact';
import { Name } from '../ui/parts.tsx';

/** Says which names a rule's prefix covers, and warns if those are more than a folder's. */
export function Coverage({ bucket, prefix }: Readonly<Record<'bucket' | 'prefix', string>>): VNode | null {
  if (prefix === '') return null;
  const doubt = doubtAbout(prefix, bucket);
  if (doubt !== undefined)
    return (
      <p class="notice warn">
        This covers only names that begin with exactly <Name text={`"${prefix}"`} />. {doubt}
      </p>
    );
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

/** All of these are valid prefixes, but they are usually meant as something else. */
function doubtAbout(prefix: string, bucket: string): string | undefined {
  if (/[*?]/.test(prefix)) return 'A * or ? is no wildcard here.';
  if (prefix.startsWith('/')) return 'Names rarely begin with a slash.';
  if (/^\s|\s\/?$/.test(prefix)) return 'It begins or ends with a blank.';
  return prefix.startsWith(`${bucket}/`) ? "The bucket's name isn't part of a prefix." : undefined;
}
