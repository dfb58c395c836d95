import type { VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { DestroyForm, Form } from '../ui/dialog.tsx';
import { counted } from '../ui/format.ts';
import { Name } from '../ui/parts.tsx';
import type { CopyPlan } from './copy_job.ts';
import type { Step } from './copy_plan.ts';

const maxListedNames = 100;

/** Asks whether the targets that exist are skipped or replaced. `onDecided` gets the steps to take. */
export function Conflicts(props: {
  readonly plan: CopyPlan;
  readonly onDecided: (steps: readonly Step[]) => void;
}): VNode {
  const { plan, onDecided } = props;
  const skip = useRef<HTMLButtonElement>(null);
  // The focus goes to the choice that destroys nothing.
  useLayoutEffect(() => skip.current?.focus(), []);
  const taken = plan.steps.filter(({ existing }) => existing !== undefined);
  const free = plan.steps.filter(({ existing }) => existing === undefined);
  const bytes = taken.reduce((sum, { existing }) => sum + (existing?.sizeBytes ?? 0), 0);
  const verb = `Replace ${counted(taken.length, 'object')}`;
  return (
    <div class="stack">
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
      <button ref={skip} onClick={() => onDecided(free)}>
        Skip {counted(taken.length, 'object')}
      </button>
      {plan.keepsVersions ? (
        <Form verb={verb} onSubmit={() => onDecided(plan.steps)}>
          <p class="quiet">The bucket keeps versions, so you can restore a replaced object.</p>
        </Form>
      ) : (
        <DestroyForm verb={verb} name={plan.toBucket} onConfirmed={() => onDecided(plan.steps)}>
          <p class="quiet">If you replace an object, its present content is lost for good.</p>
        </DestroyForm>
      )}
    </div>
  );
}
