import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { messageOf } from '../api/http.ts';
import { counted } from './format.ts';
import { Alert, Name } from './parts.tsx';
import { Progress } from './progress.ts';

interface Job {
  /** Undefined until the first start. */
  readonly progress: Progress | undefined;
  readonly start: (work: (progress: Progress) => Promise<void>) => void;
}

/** Tracks long work. It stops when the component goes away. */
export function useJob(): Job {
  const [{ progress }, setState] = useState<{ progress?: Progress }>({});
  useLayoutEffect(() => () => progress?.stop(), [progress]);
  const start: Job['start'] = (work) => {
    const next: Progress = new Progress(() => setState({ progress: next }));
    setState({ progress: next });
    work(next).then(
      () => next.end(),
      (error: unknown) => next.end(error === next.signal.reason ? undefined : messageOf(error)),
    );
  };
  return { progress, start };
}

/** Moves the focus to the field or the last button in it whenever `step` changes, because the focused element is then gone. */
export function Step(props: { readonly step: unknown; readonly children: ComponentChildren }): VNode {
  const ref = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const buttons = [...(ref.current?.querySelectorAll('button') ?? [])];
    const target = ref.current?.querySelector<HTMLElement>('[name=confirmation]') ?? buttons.at(-1);
    // A dialog that isn't open yet takes no focus, but looks for this attribute when it opens.
    target?.setAttribute('autofocus', '');
    target?.focus();
  }, [props.step]);
  return (
    <div ref={ref} class="stack">
      {props.children}
    </div>
  );
}

/** Shows running work with a button that stops it, and afterwards what could not be done. */
export function JobReport(props: {
  readonly progress: Progress;
  /** Past participle, such as `deleted`. */
  readonly done: string;
  readonly total?: number | undefined;
  readonly totalBytes?: number;
  readonly onClose: () => void;
  /** Ways to go on after the end. */
  readonly children?: ComponentChildren;
}): VNode {
  const { progress, total, totalBytes = 0 } = props;
  const { isRunning, failed, failures, doneBytes } = progress;
  const isStopped = progress.signal.aborted;
  return (
    <Step step={isRunning}>
      {isRunning && (
        <progress
          aria-label="Progress"
          {...(total ? { max: total + totalBytes, value: progress.done + failed + doneBytes } : {})}
        />
      )}
      <p role="status">
        {isStopped && (isRunning ? 'Stopping… ' : 'Stopped. ')}
        {counted(progress.done, 'item')} {props.done}
        {failed > 0 && `, ${failed.toLocaleString('en')} could not be ${props.done}`}.
        {isRunning && totalBytes > 0 && ` ${readableBytes(doneBytes)} of ${readableBytes(totalBytes)}.`}
      </p>
      {failed > 0 && (
        <ul class="names" tabIndex={0} aria-label="Failures">
          {failures.map(({ key, reason }) => (
            <li>
              <Name text={key} />
              <small>
                {' '}
                <Name text={reason} />
              </small>
            </li>
          ))}
          {failed > failures.length && <li>and {(failed - failures.length).toLocaleString('en')} more</li>}
        </ul>
      )}
      <Alert message={progress.error} />
      {!isRunning && props.children}
      <button type="button" onClick={isRunning ? () => progress.stop() : props.onClose}>
        {isRunning ? 'Stop' : 'Done'}
      </button>
    </Step>
  );
}
