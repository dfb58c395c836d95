import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Session } from '../../api/session.ts';
import { useBucket } from '../../buckets/summary.ts';
import { RemovalDialog } from './removal_dialog.tsx';
import { everythingIn, type Walk } from './targets.ts';

/** Deletes all objects, versions and unfinished uploads of a bucket, and with `alsoDelete` then the bucket. */
export function EmptyBucketDialog(props: {
  readonly session: Session;
  readonly bucket: string;
  readonly alsoDelete?: boolean;
  /** Called after each attempt, even if only a part was deleted. */
  readonly onChanged?: () => void;
  /** Called after a success, before `onClose`. */
  readonly onDone: () => void;
  readonly onClose: () => void;
}): VNode {
  const { session, bucket, alsoDelete = false } = props;
  const plan = useMemo(() => {
    const targets: Walk = (walking) => everythingIn(session, walking);
    return { targets, lost: targets };
  }, [bucket]);
  const isServed = useBucket(session, bucket).value?.serves_directory === true;
  return (
    <RemovalDialog
      {...props}
      title={`${alsoDelete ? 'Delete' : 'Empty'} ${bucket}?`}
      verb={alsoDelete ? 'Delete bucket' : 'Empty bucket'}
      name={bucket}
      plan={plan}
      onDone={() => {
        props.onDone();
        props.onClose();
      }}
    >
      <p>
        {alsoDelete
          ? 'This deletes the bucket with its settings and everything in it, also old versions and unfinished uploads.'
          : 'This deletes everything in the bucket, also old versions and unfinished uploads. Its settings stay.'}
      </p>
      {isServed && (
        <p class="notice warn">
          This bucket serves a directory. Its files are deleted there, also for other programs.
        </p>
      )}
    </RemovalDialog>
  );
}
