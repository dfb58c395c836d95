import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Session } from '../../api/session.ts';
import { DestroyForm, Dialog, Form } from '../../ui/dialog.tsx';
import { JobReport, Step, useJob } from '../../ui/job.tsx';
import type { Progress } from '../../ui/progress.ts';
import { remove, removeBucket } from './removal.ts';
import { Gaps, Loss, useTally } from './tally.tsx';
import type { Plan } from './targets.ts';

const notEmpty =
  'The bucket is still not empty. A program writes to it, it holds something that you may not list, or its deletions wait for replication.';

interface RemovalProps {
  readonly session: Session;
  readonly bucket: string;
  readonly title: string;
  readonly verb: string;
  /** Name that the person types if data is lost. */
  readonly name: string;
  /** Undefined while it is being worked out; the children then stand alone. */
  readonly plan: Plan | undefined;
  /** Whether the bucket is deleted too, if nothing has failed. */
  readonly alsoDelete?: boolean;
  /** Called after each attempt, even if only a part was deleted. */
  readonly onChanged?: () => void;
  /** Called when everything is gone. It closes the dialog. */
  readonly onDone: () => void;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** Says how much a deletion destroys, asks for consent, and shows its progress and its failures. */
export function RemovalDialog(props: RemovalProps): VNode {
  const { session, bucket, plan, verb, alsoDelete = false } = props;
  const tally = useTally(bucket, plan);
  const { progress, start } = useJob();
  const [gaps] = useState(new Set<string>());
  /** Returns whether everything is gone. */
  const removeAll = async (progress: Progress, bypassesGovernance: boolean): Promise<boolean> => {
    // A bucket that can't be deleted is refused here, while it still has its objects.
    if (alsoDelete && (await removeBucket(session, bucket))) return true;
    const targets = plan?.targets({ bucket, signal: progress.signal, gaps }) ?? [];
    await remove(session, { bucket, targets, counted: tally.identities, progress, bypassesGovernance });
    progress.signal.throwIfAborted();
    if (progress.failed > 0) return false;
    if (alsoDelete && !(await removeBucket(session, bucket))) throw new Error(notEmpty);
    return alsoDelete || gaps.size === 0;
  };
  const run = (bypassesGovernance: boolean): void =>
    start(async (progress) => {
      const isDone = await removeAll(progress, bypassesGovernance).finally(props.onChanged);
      if (isDone && !progress.signal.aborted) props.onDone();
    });
  const submit = async (): Promise<void> => run(false);
  const isHarmless =
    plan?.lost === undefined ||
    (plan.mayBeHarmless === true && tally.identities !== undefined && tally.total === 0);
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
