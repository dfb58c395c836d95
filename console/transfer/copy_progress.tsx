import type { VNode } from 'preact';
import { useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { readableBytes } from '../../base/byte_sizes.ts';
import type { Folder } from '../api/s3.ts';
import { DestroyForm, Form } from '../ui/dialog.tsx';
import { counted } from '../ui/format.ts';
import { useEvent } from '../ui/hooks.ts';
import { Name } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import type { CopyJob } from './copy_job.ts';

const maxListedNames = 100;

interface ProgressProps {
  readonly job: CopyJob;
  readonly to: Folder;
  /** Word for a finished object, such as `moved`. */
  readonly done: string;
  readonly onDecided: (replaces: boolean) => Promise<void>;
  readonly onClose: () => void;
}

/** Shows a planned job: the question about existing targets, then its progress, then its report. */
export function CopyProgress(props: ProgressProps): VNode {
  const { job } = props;
  const box = useRef<HTMLDivElement>(null);
  useEvent(job);
  // The element that had the focus is gone in each new stage. The first button never destroys anything.
  useLayoutEffect(() => box.current?.querySelector('button')?.focus(), [job.stage]);
  return (
    <div class="stack" ref={box}>
      {job.stage === 'asking' ? <Conflicts {...props} /> : <Report {...props} />}
    </div>
  );
}

function Conflicts({ job, to, onDecided }: ProgressProps): VNode {
  const taken = job.steps.filter(({ existing }) => existing !== undefined);
  const bytes = taken.reduce((sum, { existing }) => sum + (existing?.sizeBytes ?? 0), 0);
  const verb = `Replace ${counted(taken.length, 'object')}`;
  return (
    <>
      <p class="notice warn" role="alert">
        The target already has {counted(taken.length, 'object')} ({readableBytes(bytes)}) of the same name.
      </p>
      <ul class="names" tabIndex={0} aria-label="Existing objects">
        {taken.slice(0, maxListedNames).map((step) => (
          <li>
            <Name text={step.to} />
          </li>
        ))}
        {taken.length > maxListedNames && <li>and {counted(taken.length - maxListedNames, 'other')}</li>}
      </ul>
      <button onClick={() => void onDecided(false)}>Skip {counted(taken.length, 'object')}</button>
      {job.keepsVersions ? (
        <Form verb={verb} onSubmit={() => onDecided(true)}>
          <p class="quiet">The bucket keeps versions, so you can restore a replaced object.</p>
        </Form>
      ) : (
        <DestroyForm verb={verb} name={to.bucket} onConfirmed={() => onDecided(true)}>
          <p class="quiet">If you replace an object, its present content is lost for good.</p>
        </DestroyForm>
      )}
    </>
  );
}

function Report({ job, to, done, onClose }: ProgressProps): VNode {
  const { steps, counts, failures } = job;
  const totalBytes = useMemo(() => steps.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0), [steps]);
  const left = steps.length - counts.done - counts.failed;
  const isRunning = job.stage === 'running';
  return (
    <>
      <p role="status" aria-busy={isRunning}>
        {counts.done.toLocaleString('en')} of {counted(steps.length + counts.skipped, 'object')} {done}.
        {isRunning && ` ${readableBytes(counts.copiedBytes)} of ${readableBytes(totalBytes)}.`}
        {counts.skipped > 0 && ` ${counted(counts.skipped, 'object')} skipped.`}
      </p>
      {isRunning && (
        <progress
          aria-label="Progress"
          max={totalBytes + steps.length}
          value={counts.copiedBytes + steps.length - left}
        />
      )}
      {!isRunning && left > 0 && (
        <p class="notice warn">
          Stopped with {counted(left, 'object')} left. Those that were under way may be in both places.
        </p>
      )}
      {counts.failed > 0 && (
        <>
          <p class="notice bad">
            {counted(counts.failed, 'object')} could not be {done}.
          </p>
          <ul class="names" tabIndex={0} aria-label="Failures">
            {failures.map(({ key, reason }) => (
              <li>
                <strong>
                  <Name text={key} />
                </strong>
                : <Name text={reason} />
              </li>
            ))}
            {counts.failed > failures.length && (
              <li>and {counted(counts.failed - failures.length, 'other')}</li>
            )}
          </ul>
        </>
      )}
      {isRunning ? (
        <button onClick={() => job.stop()}>Stop</button>
      ) : (
        <div class="bar">
          <button class="primary" onClick={onClose}>
            Done
          </button>
          <a class="button" href={hrefOf('buckets', { ...to })} onClick={onClose}>
            Open the target
          </a>
        </div>
      )}
    </>
  );
}
