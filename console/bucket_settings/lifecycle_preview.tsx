import type { VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { LifecyclePreview } from '../../admin/account/lifecycle_api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { ApiError, messageOf } from '../api/http.ts';
import { DestroyForm, Dialog, Form } from '../ui/dialog.tsx';
import { counted } from '../ui/format.ts';
import { Alert, Name } from '../ui/parts.tsx';
import type { Change, Target } from './setting.tsx';

const maxExamples = 5;
const effects = [
  ['deleted', 'object version', 'deleted for good'],
  ['hidden', 'object', 'deleted, but kept as an old version'],
  ['uploads', 'unfinished upload', 'aborted'],
  ['markers', 'delete marker', 'removed'],
  ['locked', 'object version', 'due, but kept by object lock'],
  ['moved', 'object version', 'moved to another storage class'],
] as const;

type Sum = Record<(typeof effects)[number][0], LifecyclePreview['deleted']> & { readonly examined: number };

interface Count {
  readonly sum: Sum;
  /** `refused`: the rules have a mistake. */
  readonly state: 'running' | 'complete' | 'incomplete' | 'refused';
  readonly error?: string;
}

const none = { count: 0, bytes: 0, examples: [] };
const start: Count = {
  state: 'running',
  sum: { examined: 0, deleted: none, hidden: none, uploads: none, markers: none, locked: none, moved: none },
};

function add(sum: Sum, step: LifecyclePreview): Sum {
  const next = { ...sum, examined: sum.examined + step.examined };
  for (const [name] of effects) {
    const [a, b] = [sum[name], step[name] ?? none];
    const examples = [...new Set([...a.examples, ...b.examples])].slice(0, maxExamples);
    next[name] = { count: a.count + b.count, bytes: a.bytes + b.bytes, examples };
  }
  return next;
}

/** One count. `next` asks the gateway for a step. */
export interface Run {
  readonly next: (marker: string | undefined, signal: AbortSignal) => Promise<LifecyclePreview>;
  readonly stop: AbortController;
}

function runOf({ session, bucket }: Target, configuration: string): Run {
  const url = `/account/buckets/${encodeURIComponent(bucket)}/lifecycle-preview`;
  return {
    next: (marker, signal) => session.post(url, { configuration, marker }, signal),
    stop: new AbortController(),
  };
}

export function deletesNothing({ state, sum }: Count): boolean {
  return (
    state === 'complete' &&
    effects.every(([name]) => name === 'locked' || name === 'moved' || sum[name].count === 0)
  );
}

/** Follows the steps of a preview until its end, until the signal aborts, or until the component goes away. */
export function useCount(run: Run | undefined): Count {
  const [count, setCount] = useState(start);
  useLayoutEffect(() => {
    if (run === undefined) return undefined;
    const { next, stop } = run;
    let { sum } = start;
    let isShown = true;
    const follow = async (): Promise<void> => {
      for (let marker: string | null | undefined; marker !== null;) {
        setCount({ sum, state: 'running' });
        const step: LifecyclePreview = await next(marker, stop.signal);
        sum = add(sum, step);
        marker = step.next_marker;
      }
      setCount({ sum, state: 'complete' });
    };
    follow().catch((error: unknown) => {
      if (!isShown) return;
      const isMistake = error instanceof ApiError && [400, 501].includes(error.status);
      if (stop.signal.aborted) setCount({ sum, state: 'incomplete' });
      else
        setCount({
          sum,
          state: isMistake ? 'refused' : 'incomplete',
          error: isMistake ? messageOf(error) : `Can't count: ${messageOf(error)}`,
        });
    });
    return () => {
      isShown = false;
      stop.abort();
    };
  }, [run]);
  return count;
}

export function CountResult({ sum, state, error }: Count): VNode {
  if (state === 'refused') return <Alert message={error} />;
  const found = effects.filter(([name]) => sum[name].count > 0);
  return (
    <div class="stack">
      {state === 'running' && <progress aria-label="Counting" />}
      <Alert message={error} />
      <div class="stack" aria-live="polite" aria-busy={state === 'running'}>
        {found.map(([name, noun, fate]) => (
          <div class={`notice ${name === 'deleted' ? 'bad' : 'warn'}`}>
            <strong>
              {state !== 'complete' && 'At least '}
              {counted(sum[name].count, noun)}
              {sum[name].bytes > 0 && ` (${readableBytes(sum[name].bytes)})`}
            </strong>{' '}
            would be {fate}, such as:
            <ul>
              {sum[name].examples.map((key) => (
                <li>
                  <Name text={key} />
                </li>
              ))}
            </ul>
          </div>
        ))}
        {state === 'complete' && found.every(([name]) => name === 'moved') && (
          <p class="notice good">Nothing would be deleted today.</p>
        )}
        <small>
          Looked at {counted(sum.examined, 'item')}
          {state === 'running' ? ' so far…' : '.'}
          {state === 'incomplete' && ' The count is not complete, so more may be deleted.'}
        </small>
      </div>
    </div>
  );
}

/** Button that counts what the rules would do today. A change of the rules ends the count and hides it. */
export function RulePreview({
  target,
  configuration,
}: {
  readonly target: Target;
  readonly configuration: string;
}): VNode {
  const [asked, setAsked] = useState<Run & { readonly configuration: string }>();
  const run = asked?.configuration === configuration ? asked : undefined;
  useLayoutEffect(() => setAsked(undefined), [configuration]);
  const count = useCount(run);
  const isRunning = run !== undefined && count.state === 'running';
  return (
    <>
      <div class="bar">
        <button
          type="button"
          onClick={() =>
            isRunning ? run.stop.abort() : setAsked({ configuration, ...runOf(target, configuration) })
          }
        >
          {isRunning ? 'Stop counting' : 'What would it do today?'}
        </button>
      </div>
      {run !== undefined && <CountResult {...count} />}
    </>
  );
}

/** Counts before rules are saved. Unless it is certain that they delete nothing today, it asks for the bucket's name. */
export function LifecycleReview({ target, after, onConfirmed, onClose }: Change): VNode {
  const [run] = useState(() => runOf(target, after));
  const count = useCount(run);
  const isHarmless = deletesNothing(count) && count.sum.moved.count === 0;
  useLayoutEffect(() => {
    if (isHarmless) onConfirmed();
  }, [isHarmless]);
  const mustConfirm = !isHarmless && (count.state === 'complete' || count.state === 'incomplete');
  const focusField = (box: HTMLElement | null): void =>
    box?.querySelector<HTMLElement>('input, button')?.focus();
  return (
    <Dialog
      title={count.state === 'refused' ? "These rules can't be saved" : 'What these rules do today'}
      onClose={onClose}
    >
      <CountResult {...count} />
      {count.state === 'running' && (
        <button type="button" onClick={() => run.stop.abort()}>
          Stop counting
        </button>
      )}
      {mustConfirm && (
        <div ref={focusField}>
          {deletesNothing(count) ? (
            <Form verb="Save and move" onSubmit={onConfirmed}>
              <p>Objects stay readable while they move, and afterwards.</p>
            </Form>
          ) : (
            <DestroyForm verb="Save and delete" name={target.bucket} onConfirmed={onConfirmed}>
              <p>The rules begin to delete about a minute after you save.</p>
            </DestroyForm>
          )}
        </div>
      )}
    </Dialog>
  );
}
