import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { FirstSteps } from '../../admin/keys/api.ts';
import type { Session } from '../api/session.ts';
import { useLoaded } from '../ui/hooks.ts';
import { Icon, IconButton } from '../ui/icon.tsx';
import { lazy } from '../ui/lazy.tsx';
import { hrefOf } from '../ui/route.ts';

const KeyDialog = lazy(() => import('../keys/key_dialog.tsx').then(({ KeyDialog }) => KeyDialog));
/** Its value is `begun` once this browser has seen the store empty, and `over` when the list is done, dismissed or not needed. */
const storageKey = 's3d.first-run';

/** Leads the administrator of an empty store to a first bucket, key and upload. */
export function FirstRun(props: {
  readonly session: Session;
  readonly buckets: readonly string[];
  readonly onNewBucket: () => void;
}): VNode | null {
  const { session, buckets } = props;
  const [isOver, setOver] = useState(!session.person.admin || localStorage.getItem(storageKey) === 'over');
  const [isMakingKey, setMakingKey] = useState(false);
  // The list is only an offer, so a failure hides it. The list of buckets reports what is wrong with the store.
  const { value: state, reload } = useLoaded(
    async (signal) => (isOver ? undefined : openSteps(session, signal)),
    [isOver, buckets.length],
  );
  const [bucket] = buckets;
  const closeDialog = (): void => {
    setMakingKey(false);
    reload();
  };
  // The dialog stays when the list goes, because it may show a secret that can't be shown again.
  const withDialog = (list: VNode | null): VNode => (
    <>
      {list}
      {isMakingKey && <KeyDialog session={session} bucket={bucket} onClose={closeDialog} />}
    </>
  );
  if (state === undefined) return withDialog(null);
  const steps = [
    {
      title: 'Create a bucket',
      hint: 'A bucket holds your files, which S3 calls objects.',
      isDone: bucket !== undefined,
      verb: 'Create the first bucket',
      run: props.onNewBucket,
    },
    {
      title: 'Make a key for an application',
      hint: 'You get settings to paste into aws-cli, rclone, restic or boto3.',
      isDone: state.has_key,
      verb: 'Make a key',
      run: () => setMakingKey(true),
    },
    {
      title: 'Upload a file',
      hint: 'Drop it into the bucket, or send it with the new key.',
      isDone: state.has_object,
      verb: 'Open the bucket',
      run: () => location.assign(hrefOf('buckets', { bucket: bucket ?? '' })),
    },
  ];
  const next = steps.find(({ isDone }) => !isDone);
  const dismiss = (): void => {
    localStorage.setItem(storageKey, 'over');
    setOver(true);
  };
  return withDialog(
    <section class="card stack first-run" aria-label="First steps">
      <div class="bar">
        <h2 class="grow">First steps</h2>
        <IconButton icon="close" label="Dismiss the first steps" onClick={dismiss} />
      </div>
      <ol class="tiles">
        {steps.map((step, at) => (
          <li aria-current={step === next && 'step'}>
            <span class="mark">{step.isDone ? <Icon name="check" /> : at + 1}</span>
            <div class="grow">
              <h3>
                {step.title}
                {step.isDone && <span class="unseen"> (done)</span>}
              </h3>
              <small>{step.hint}</small>
            </div>
          </li>
        ))}
      </ol>
      {next !== undefined && (
        <div class="bar">
          <button class="primary" onClick={next.run}>
            {next.verb}
          </button>
          <a class="button" href={hrefOf('remotes/move')}>
            Move in from MinIO or another S3
          </a>
        </div>
      )}
    </section>,
  );
}

/** Returns the state of the steps, or undefined if the list isn't for this store or this person. */
async function openSteps(session: Session, signal: AbortSignal): Promise<FirstSteps | undefined> {
  const state = await session.json<FirstSteps>('/first-steps', { signal });
  if (!state.allowed) return undefined;
  if (!state.has_object) localStorage.setItem(storageKey, 'begun');
  else if (state.has_key || localStorage.getItem(storageKey) === null)
    localStorage.setItem(storageKey, 'over');
  return localStorage.getItem(storageKey) === 'begun' ? state : undefined;
}
