import type { VNode } from 'preact';
import type { Folder } from '../api/s3.ts';
import { Name } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';

export function Breadcrumbs({ bucket, prefix }: Folder): VNode {
  const names = prefix.split('/').slice(0, -1);
  const prefixAt = (depth: number): string => [...names.slice(0, depth), ''].join('/');
  return (
    <nav class="crumbs" aria-label="Path">
      <a href={hrefOf('buckets')}>Buckets</a>
      {[bucket, ...names].map((name, depth) => (
        <a
          href={hrefOf('buckets', { bucket, prefix: prefixAt(depth) })}
          aria-current={depth === names.length}
        >
          <Name text={name || '(empty)'} />
        </a>
      ))}
    </nav>
  );
}
