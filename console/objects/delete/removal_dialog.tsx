import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useMemo, useState } from 'preact/hooks';
import { readableBytes } from '../../../base/byte_sizes.ts';
import type { Session } from '../../api/session.ts';
import { DestroyForm, Dialog, Form } from '../../ui/dialog.tsx';
import { counted } from '../../ui/format.ts';
import { useLoaded } from '../../ui/hooks.ts';
import { Alert } from '../../ui/parts.tsx';
import { JobReport, Step, useJob } from '../../ui/job.tsx';
import { remove } from './removal.ts';
import type { Target, Walk } from './targets.ts';

const kinds: readonly Target['kind'][] = ['object', 'old version', 'delete marker', 'unfinished upload'];

/** Description of a deletion. It is counted again when another object is passed. */
export interface Plan {
  readonly targets: Walk;
  /** Data that is lost for good. Undefined if the deletion only adds or removes delete markers. */
  readonly lost?: Walk;
  /** Whether the lost data is only an upper bound. */
  readonly isWorstCase?: boolean;
  /** Whether the name is needed only if the count finds something. */
  readonly mayBeHarmless?: boolean;
}

interface RemovalProps {
  readonly session: Session;
  readonly bucket: string;
  readonly title: string;
  readonly verb: string;
  /** Name that the person types if data is lost. */
  readonly name: string;
  /** Undefined while it is being worked out; the children then stand alone. */
  readonly plan: Plan | undefined;
  /** Last step, which runs if nothing has failed. */
  readonly finish?: (() => Promise<void>) | undefined;
  /** Called after each attempt, even if only a part was deleted. */
  readonly onChanged?: () => void;
  /** Called when everything is gone. It closes the dialog. */
  readonly onDone: () => void;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** Says how much a deletion destroys, asks for consent, and shows its progress and its failures. */
export function RemovalDialog(props: RemovalProps): VNode {
  const { session, bucket, plan, verb, finish } = props;
  const tally = useTally(bucket, plan);
  const { progress, start } = useJob();
  const [gaps] = useState(new Set<string>());
  const run = (bypassesGovernance: boolean): void =>
    start(async (progress) => {
      const { signal } = progress;
      try {
        const targets = plan?.targets({ bucket, signal, gaps }) ?? [];
        await remove(session, { bucket, targets, progress, bypassesGovernance });
        signal.throwIfAborted();
        if (progress.failed > 0 || (gaps.size > 0 && finish === undefined)) return;
        await finish?.();
      } finally {
        props.onChanged?.();
      }
      if (!signal.aborted) props.onDone();
    });
  const submit = async (): Promise<void> => run(false);
  const isHarmless =
    plan?.lost === undefined || (plan.mayBeHarmless === true && tally.isComplete && tally.total === 0);
  return (
    <Dialog title={props.title} onClose={props.onClose}>
      {progress !== undefined ? (
        <JobReport
          progress={progress}
          done="deleted"
          total={tally.isComplete && plan?.lost === plan?.targets ? tally.total : undefined}
          onClose={props.onClose}
        >
          <Gaps gaps={gaps} />
          {progress.hasLocked && (
            <>
              <p class="quiet">
                GOVERNANCE retention can be bypassed with the right s3:BypassGovernanceRetention. A legal hold
                must first be lifted in the file's details. COMPLIANCE retention lasts until its date.
              </p>
              <button class="danger" onClick={() => run(true)}>
                Bypass governance retention and delete
              </button>
            </>
          )}
          {(progress.error !== undefined || progress.signal.aborted) && (
            <button onClick={() => run(false)}>Delete the rest</button>
          )}
        </JobReport>
      ) : plan === undefined ? (
        props.children
      ) : (
        <Step step={isHarmless}>
          {isHarmless ? (
            <Form verb={verb} isDestructive onSubmit={submit}>
              {props.children}
            </Form>
          ) : (
            <DestroyForm verb={verb} name={props.name} onConfirmed={submit}>
              {props.children}
              <Loss tally={tally} isWorstCase={plan.isWorstCase === true} />
            </DestroyForm>
          )}
        </Step>
      )}
    </Dialog>
  );
}

interface Tally {
  readonly counts: ReadonlyMap<Target['kind'], number>;
  readonly total: number;
  readonly sizeBytes: number;
  readonly gaps: ReadonlySet<string>;
  readonly isComplete: boolean;
  readonly error: string | undefined;
}

function useTally(bucket: string, plan: Plan | undefined): Tally {
  const [, render] = useState({});
  const sum = useMemo(
    () => ({ counts: new Map<Target['kind'], number>(), total: 0, sizeBytes: 0, gaps: new Set<string>() }),
    [plan],
  );
  const { isLoaded, error } = useLoaded(
    async (signal) => {
      for await (const { kind, sizeBytes } of plan?.lost?.({ bucket, signal, gaps: sum.gaps }) ?? []) {
        sum.counts.set(kind, (sum.counts.get(kind) ?? 0) + 1);
        sum.sizeBytes += sizeBytes;
        sum.total += 1;
      }
    },
    [sum],
  );
  const isCounting = !isLoaded && error === undefined;
  useLayoutEffect(() => {
    const timer = isCounting ? setInterval(() => render({}), 200) : undefined;
    return () => clearInterval(timer);
  }, [isCounting]);
  return { ...sum, isComplete: isLoaded, error };
}

function Loss({ tally, isWorstCase }: { readonly tally: Tally; readonly isWorstCase: boolean }): VNode {
  const { counts, total, isComplete, error } = tally;
  const parts = kinds.filter((kind) => counts.has(kind)).map((kind) => counted(counts.get(kind) ?? 0, kind));
  const amount = `${parts.join(', ') || '0 objects'} (${readableBytes(tally.sizeBytes)})`;
  if (error !== undefined) return <Alert message={`It can't be counted how much is lost: ${error}`} />;
  return (
    <>
      <div class={isComplete && total === 0 ? 'notice' : 'notice warn'} role="status" aria-busy={!isComplete}>
        {!isComplete
          ? `Counting… So far ${amount}.`
          : total === 0
            ? 'No data was found that would be lost.'
            : `${amount} ${isWorstCase ? 'may' : 'will'} be lost for good.`}
        {!isComplete && <progress aria-label="Counting" />}
      </div>
      <Gaps gaps={tally.gaps} />
    </>
  );
}

function Gaps({ gaps }: { readonly gaps: ReadonlySet<string> }): VNode {
  return (
    <>
      {[...gaps].map((gap) => (
        <small>{gap}</small>
      ))}
    </>
  );
}
