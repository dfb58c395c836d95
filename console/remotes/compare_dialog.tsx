import type { VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { AnswerOf } from '../../admin/http/route.ts';
import type { replication } from '../../admin/replication/api.ts';
import type { Session } from '../api/session.ts';
import { Dialog } from '../ui/dialog.tsx';
import { counted } from '../ui/format.ts';
import { Step, useJob } from '../ui/job.tsx';
import { Alert } from '../ui/parts.tsx';
import { VersionNotes } from './version_notes.tsx';

type Comparison = AnswerOf<(typeof replication)['POST /replication/{bucket}/compare']>;
type Difference = Comparison['differences'][number];

const maxListed = 200;
const nothing = { count: 0, queued: 0, listed: [] as readonly Difference[] };
/** Each is followed by the destination. */
const phrases: Readonly<Record<Difference['kind'], string>> = {
  pending: 'Waits to be sent to',
  failed: 'Was refused by',
  missing: 'Is missing in',
  attributes: 'Has other tags or another lock in',
  content: 'Has other content in',
  hidden: 'Is current here, but not in',
  extra: 'Exists only in',
  unfit: 'Has a key that is hidden or changed in',
  newer: 'Has a later version, which mending leaves current, in',
  incoming: 'Waits to be sent from',
  deleted: 'Was deleted on purpose, which is no difference, either here or in',
  undeleted: "Was deleted on one side, but the deletion hasn't been replicated to or from",
  ambiguous: 'Has another current version, for an unknown reason, in',
};

export function noteOn(
  one: Omit<Difference, 'is_queued'>,
): Pick<Difference, 'key' | 'version_id'> & { message: string } {
  return { ...one, message: `${phrases[one.kind]} the remote's bucket ${one.destination}.` };
}

/** Compares a bucket with its destinations while it is open, and offers to send what they lack. */
export function CompareDialog(props: {
  readonly session: Session;
  readonly bucket: string;
  readonly onClose: () => void;
}): VNode {
  const { session, bucket, onClose } = props;
  const { progress, start } = useJob();
  const [isMending, setMending] = useState(false);
  const [found, setFound] = useState(nothing);
  const compare = (mend: boolean): void => {
    setMending(mend);
    setFound(nothing);
    start(async (running) => {
      for (let cursor: string | null | undefined; cursor !== null;) {
        const { compared, differences, next }: Comparison = await session.post(
          `/replication/${bucket}/compare`,
          { mend, cursor },
          running.signal,
        );
        setFound(({ count, queued, listed }) => ({
          count: count + differences.filter(({ kind }) => kind !== 'deleted').length,
          queued: queued + differences.filter(({ is_queued }) => is_queued).length,
          listed: [...listed, ...differences].slice(0, maxListed),
        }));
        running.did(compared);
        cursor = next;
      }
    });
  };
  useLayoutEffect(() => compare(false), []);
  const isRunning = progress?.isRunning !== false;
  const isComplete = !isRunning && !progress.signal.aborted && progress.error === undefined;
  return (
    <Dialog class="large" title={`Compare ${bucket} with its destinations`} onClose={onClose}>
      <Step step={isRunning}>
        {isRunning && <progress aria-label="Comparing" />}
        <p role="status">
          {!isComplete && 'Not complete: '}
          {counted(progress?.done ?? 0, 'version')} compared, {counted(found.count, 'difference')}.
          {isMending && ` ${counted(found.queued, 'version')} will be sent again.`}
        </p>
        <VersionNotes label="Differences" notes={found.listed.map(noteOn)} />
        {found.count > maxListed && <small>These are the first {maxListed}.</small>}
        <Alert message={progress?.error} />
        {!isRunning && found.count > 0 && !(isMending && isComplete) && (
          <div class="bar">
            <p class="grow">Mending sends what a destination lacks. It deletes nothing on either side.</p>
            <button class="primary" onClick={() => compare(true)}>
              Mend
            </button>
          </div>
        )}
        <button onClick={isRunning ? () => progress?.stop() : onClose}>{isRunning ? 'Stop' : 'Done'}</button>
      </Step>
    </Dialog>
  );
}
