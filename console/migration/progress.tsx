import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Migration } from '../../admin/migration/api.ts';
import { moveProgress } from '../../base/text/move_progress.ts';
import { readableShare } from '../../base/text/share.ts';
import type { Session } from '../api/session.ts';
import { counted, readableTime } from '../ui/format.ts';
import { useAction, useJson } from '../ui/hooks.ts';
import { usePaged } from '../ui/lists.tsx';
import { When } from '../ui/loaded.tsx';
import { Alert, Badge, Card, Sentence, type Tone } from '../ui/parts.tsx';
import { arrivedText, type Migrations } from './arrived.tsx';
import { disksRemote, MinioDisks } from './disks.tsx';
import { CancelDialog, FinishDialog } from './end_dialogs.tsx';
import { Notes } from './notes.tsx';
import { ReportDialog } from './report_dialog.tsx';
import { stepHref, Steps, type DialogProps, type StepName } from './steps.tsx';

const states: Readonly<Record<Migration['state'], { title: string; tone: Tone; step?: StepName }>> = {
  copying: { title: 'Copying', tone: 'warn', step: 'Copy' },
  copied: { title: 'Ready to verify', tone: 'warn', step: 'Verify' },
  verifying: { title: 'Verifying', tone: 'warn', step: 'Verify' },
  different: { title: 'Differs from the source', tone: 'bad', step: 'Verify' },
  verified: { title: 'Ready to finish', tone: 'good', step: 'Finish' },
  finished: { title: 'Finished', tone: 'good' },
};

/** Orders that need no confirmation, each with the migrations that it is offered for. */
const orders: readonly { verb: string; path: string; isFor: (migration: Migration) => boolean }[] = [
  { verb: 'Pause', path: 'pause', isFor: isRunning },
  { verb: 'Resume', path: 'resume', isFor: ({ paused }) => paused },
  {
    verb: 'Verify',
    path: 'verify',
    isFor: ({ state }) => ['copied', 'different', 'verified'].includes(state),
  },
];

function isRunning({ state, paused }: Migration): boolean {
  return !paused && (state === 'copying' || state === 'verifying');
}

/** The steps after the start. Each bucket goes through them by itself, and the slowest is shown as the current step. */
export function MigrationProgress({ session }: { readonly session: Session }): VNode {
  const loaded = useJson<Migrations>(session, '/migrations', 2000);
  const [dialog, show] = useState<VNode>();
  const all = loaded.value?.migrations ?? [];
  const disks = loaded.value?.minio_disks;
  const open = all.filter(({ state }) => state !== 'finished');
  const [shown, pager] = usePaged([...open, ...all.filter(({ state }) => state === 'finished')], {
    size: 20,
  });
  const close = (): void => {
    show(undefined);
    loaded.reload();
  };
  const card = (migration: Migration): VNode => {
    const { bucket, state, problems, error } = migration;
    const { title, tone } = states[state];
    const opens = (View: (props: DialogProps) => VNode) => () =>
      show(<View session={session} migration={migration} onClose={close} />);
    return (
      <Card
        key={bucket}
        title={bucket}
        hint={`From ${migration.remote === disksRemote ? "MinIO's disks" : migration.remote}, started ${readableTime(migration.started)}`}
        actions={
          <span role="status">
            <Badge tone={tone}>{migration.paused ? 'Paused' : title}</Badge>
          </span>
        }
      >
        <p>
          {arrivedText(migration)}
          {migration.checked > 0 && `, ${migration.checked.toLocaleString('en')} compared with the source`}.
        </p>
        {error !== null && (
          <Sentence class="notice bad" text={`It keeps trying after this error: ${error}`} />
        )}
        <Notes tone="warn" title="Not as at the source" lines={migration.notes} />
        <div class="bar">
          {state === 'verified' && (
            <button class="primary" onClick={opens(FinishDialog)}>
              Finish
            </button>
          )}
          <Orders session={session} migrations={[migration]} onChanged={loaded.reload} />
          {problems > 0 && <button onClick={opens(ReportDialog)}>Show {counted(problems, 'problem')}</button>}
          {state === 'different' && <button onClick={opens(FinishDialog)}>Finish anyway</button>}
          {state !== 'finished' && (
            <button class="plain" onClick={opens(CancelDialog)}>
              Give up
            </button>
          )}
        </div>
      </Card>
    );
  };
  const slowest = Object.values(states).find((one) => all.some(({ state }) => states[state] === one));
  const hasOpenRemote = open.some(({ remote }) => remote !== disksRemote);
  const isFromDisks =
    !hasOpenRemote && (disks !== undefined || all.every(({ remote }) => remote === disksRemote));
  const hasWaiting = disks?.buckets.some(({ stage }) => stage === 'waiting') === true;
  const lastStep = disks === undefined ? undefined : 'Free';
  return (
    <>
      <When loaded={loaded}>
        {() => (
          <>
            <Steps
              isFromDisks={isFromDisks}
              current={isFromDisks && hasWaiting ? 'Copy' : (slowest?.step ?? lastStep)}
            />
            <WholeMove migrations={all} />
            {hasOpenRemote && (
              <p class="notice warn">
                <strong>Switch your clients to this store now.</strong> They see every object here, also those
                that haven't arrived. Nothing may change these buckets at the source any more, so turn off
                their lifecycle rules there. The source must keep running until you finish.
              </p>
            )}
            {slowest === states.finished &&
              !hasWaiting &&
              (all.some(({ problems }) => problems > 0) ? (
                <p class="notice warn">
                  The move is finished, but some versions were left behind. Read the reports before you delete
                  the source.
                </p>
              ) : (
                <p class="notice good">The move is finished. These buckets no longer need their source.</p>
              ))}
            {disks !== undefined && <MinioDisks view={disks} />}
            <div class="bar">
              {open.length > 1 && (
                <Orders
                  session={session}
                  migrations={open.filter(({ state }) => state !== 'verified')}
                  suffix=" all"
                  onChanged={loaded.reload}
                />
              )}
              <a class="button" href={stepHref('source')}>
                Move more buckets
              </a>
            </div>
            <div class="cards">{shown.map(card)}</div>
            {pager}
          </>
        )}
      </When>
      {dialog}
    </>
  );
}

/** Shows one bar for all buckets, while any is being copied or verified. */
function WholeMove({ migrations }: { readonly migrations: readonly Migration[] }): VNode | null {
  const progress = moveProgress(migrations);
  if (progress === undefined) return null;
  const { phase, share, text } = progress;
  const title = migrations.some(isRunning) ? states[phase].title : 'Paused';
  return (
    <Card title="Progress">
      <progress value={share} aria-label={title} />
      <p>
        <strong>{share === undefined ? title : `${title}, ${readableShare(share)}`}:</strong> {text}
      </p>
    </Card>
  );
}

function Orders(props: {
  readonly session: Session;
  readonly migrations: readonly Migration[];
  readonly suffix?: string;
  readonly onChanged: () => void;
}): VNode {
  const { session, migrations } = props;
  const action = useAction();
  const give = async ({ path, isFor }: (typeof orders)[number]): Promise<void> => {
    for (const { bucket } of migrations.filter(isFor)) await session.post(`/migrations/${bucket}/${path}`);
    props.onChanged();
  };
  return (
    <>
      {orders
        .filter(({ isFor }) => migrations.some(isFor))
        .map((order) => (
          <button aria-disabled={action.isBusy} onClick={() => action.run(() => give(order))}>
            {order.verb}
            {props.suffix}
          </button>
        ))}
      <Alert message={action.error} />
    </>
  );
}
