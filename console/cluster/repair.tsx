import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Rebalance, Repair } from '../../admin/cluster/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { readableSeconds } from '../../base/text/durations.ts';
import type { Session } from '../api/session.ts';
import { DestroyForm, Dialog } from '../ui/dialog.tsx';
import { counted, readableTime } from '../ui/format.ts';
import { useAction } from '../ui/hooks.ts';
import { Alert, Card, Sentence } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import type { ChangeProps } from './manage_dialog.tsx';
import { Target } from './target.tsx';

type Audit = Repair['audit'];

/** Shows the progress of draining, removing and filling nodes. */
export function Moves({ rebalance }: { readonly rebalance: Rebalance }): VNode {
  const { objects_left: left, objects_moved: moved, bytes_left: bytes, eta_s: seconds, waiting } = rebalance;
  const progress =
    rebalance.counting === true
      ? 'Counting the objects that must move…'
      : left === 0
        ? 'Waiting for writes that began before the change.'
        : `${counted(Math.round(left), 'object')} left, ${readableBytes(Math.round(bytes))}, about ${readableSeconds(seconds)}.`;
  return (
    <section class="card" aria-label="Moving shards">
      <h2>Moving shards</h2>
      <progress aria-label="Moved objects" max={moved + left} value={moved} />
      <p class="quiet">
        {rebalance.stopped === true ? 'Rebalancing is paused, so nothing moves.' : progress}
        {waiting > 0 && ` ${counted(waiting, 'object')} could not move yet.`}{' '}
        <a class="link" href={hrefOf('cluster/jobs')}>
          Pause or resume
        </a>
      </p>
    </section>
  );
}

export function Repairs(props: {
  readonly session: Session;
  readonly repair: Repair;
  /** Number of nodes that should serve, but don't. */
  readonly down: number;
  readonly onStarted: () => void;
}): VNode {
  const { objects, bytes, eta_s: seconds, reasons, comparing = [] } = props.repair;
  const starting = useAction();
  const [started, setStarted] = useState('');
  const start = async (): Promise<void> => {
    const { skipped_nodes: skipped } = await props.session.post<{ skipped_nodes: number[] }>('/heal/start');
    const later = ` These nodes are checked when they are back: ${skipped.join(', ')}.`;
    setStarted(`The check has begun.${skipped.length === 0 ? '' : later}`);
    props.onStarted();
  };
  return (
    <Target id="repair">
      <Card title="Repair">
        {props.down > 0 && <p class="bad">The shards of {counted(props.down, 'node')} are out of reach.</p>}
        <p>
          {objects === 0
            ? props.down === 0 &&
              (comparing.length === 0
                ? 'No shard is known to be missing.'
                : 'Still counting the missing shards.')
            : `${props.repair.estimated === true ? 'About ' : ''}${counted(objects, 'object')} to repair: ${readableBytes(bytes)}, about ${readableSeconds(seconds)}.`}
        </p>
        {[...reasons, ...comparing].slice(0, 10).map((text) => (
          <Sentence class="quiet" text={text} />
        ))}
        <Alert message={starting.error} />
        <div class="bar">
          <button type="button" aria-disabled={starting.isBusy} onClick={() => starting.run(start)}>
            Check all objects (heal)
          </button>
          <small role="status">{started}</small>
        </div>
      </Card>
    </Target>
  );
}

export function Orphans({
  audit,
  onReview,
}: {
  readonly audit: Audit;
  readonly onReview: () => void;
}): VNode {
  const waiting = orphansToApprove(audit);
  return (
    <Target id="orphans">
      <Card title="Orphans">
        <p class="quiet">
          Data that belongs to no object, as after a crash. s3d finds and deletes it by itself.
        </p>
        {audit.finished !== null && (
          <p>
            The search of {readableTime(audit.finished)} found {audit.orphans} and deleted {audit.deleted}.
          </p>
        )}
        {audit.halted && (
          <Sentence
            class="notice warn"
            text={`Nothing is deleted: ${audit.reason ?? 'the audit was halted'}`}
          />
        )}
        {!audit.halted && waiting > 0 && (
          <p class="notice warn">Your approval is needed for {counted(waiting, 'orphan')}.</p>
        )}
        {(audit.halted || waiting > 0) && (
          <div>
            <button type="button" onClick={onReview}>
              {audit.halted ? 'Resume deletion' : 'Approve deletion'}
            </button>
          </div>
        )}
      </Card>
    </Target>
  );
}

export function OrphanDialog({
  session,
  audit,
  onDone,
  onClose,
}: ChangeProps & { readonly audit: Audit }): VNode {
  const decide = async (): Promise<void> => {
    await session.post(audit.halted ? '/audit/resume' : '/audit/approve');
    onDone(audit.halted ? 'Deletion is resumed.' : 'The next search deletes the orphans.');
  };
  const verb = audit.halted ? 'Resume deletion' : 'Delete orphans';
  const total = audit.asking.reduce((sum, { shards }) => sum + shards, 0);
  return (
    <Dialog title={verb} onClose={onClose}>
      <DestroyForm verb={verb} name="orphans" onConfirmed={decide}>
        {audit.halted ? (
          <p>
            s3d will delete all data that belongs to no object in the current metadata. If that is more than
            1% of a disk's files or shards, it asks again. Look for newer copies of the metadata first:
            afterwards they count as outdated.
          </p>
        ) : (
          <p>
            The last search found {counted(orphansToApprove(audit), 'orphan')} among{' '}
            {total.toLocaleString('en')} stored files or shards. The next one deletes all that it finds, for
            good. Go on only if no objects are missing from your buckets.
          </p>
        )}
      </DestroyForm>
    </Dialog>
  );
}

function orphansToApprove({ asking }: Audit): number {
  return asking.reduce((sum, { orphans }) => sum + orphans, 0);
}
