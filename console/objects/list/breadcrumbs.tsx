import type { VNode } from 'preact';
import type { Folder } from '../../api/s3.ts';
import { Name } from '../../ui/parts.tsx';
import { hrefOf } from '../../ui/route.ts';

/** Links to the folders above this one. `view` holds further parameters of their addresses. */
export function Breadcrumbs({
  bucket,
  prefix,
  view,
}: Folder & { readonly view?: Readonly<Record<string, string>> }): VNode {
  const names = prefix.split('/').slice(0, -1);
  const prefixAt = (depth: number): string => [...names.slice(0, depth), ''].join('/');
  return (
    <nav class="crumbs" aria-label="Path">
      <a href={hrefOf('buckets')}>Buckets</a>
      {[bucket, ...names].map((name, depth) => (
        <a
          href={hrefOf('buckets', { bucket, prefix: prefixAt(depth), ...view })}
          aria-current={depth === names.length}
        >
          <Name text={name || '(empty)'} />
        </a>
      ))}
    </nav>
  );
}
