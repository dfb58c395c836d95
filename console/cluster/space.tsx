import type { VNode } from 'preact';
import { readableBytes } from '../../base/text/byte_sizes.ts';

/** Shows how full a file system is. */
export function Space(props: { readonly free: number | null; readonly size: number | null }): VNode {
  const { free, size } = props;
  if (free === null) return <small>Space unknown</small>;
  if (size === null) return <small>{readableBytes(free)} free</small>;
  return (
    <div>
      <small>
        {readableBytes(free)} free of {readableBytes(size)}
      </small>
      <progress aria-label="Used space" max={size} value={size - free} />
    </div>
  );
}
