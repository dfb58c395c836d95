import type { VNode } from 'preact';
import type { Migration } from '../../admin/migration/api.ts';
import type { Session } from '../api/session.ts';
import { Icon } from '../ui/icon.tsx';
import { hrefOf } from '../ui/route.ts';

const stepsFromRemote = ['Source', 'Users', 'Buckets', 'Copy', 'Verify', 'Finish'] as const;
/** A move from MinIO's disks begins by itself. */
const stepsFromDisks = ['Copy', 'Verify', 'Finish', 'Free'] as const;
export type StepName = (typeof stepsFromRemote | typeof stepsFromDisks)[number];

export interface StepProps {
  readonly session: Session;
  readonly remote: string;
}

export interface DialogProps {
  readonly session: Session;
  readonly migration: Migration;
  readonly onClose: () => void;
}

/** Returns the link to a step before the start. Later steps follow from the server's state. */
export function stepHref(step: 'source' | 'users' | 'buckets', remote?: string): string {
  return hrefOf('remotes/move', { step, ...(remote !== undefined && { remote }) });
}

/** Shows how far the move is. Without `current`, all steps are done. */
export function Steps({
  current,
  isFromDisks = false,
}: {
  readonly current: StepName | undefined;
  readonly isFromDisks?: boolean;
}): VNode {
  const steps: readonly StepName[] = isFromDisks ? stepsFromDisks : stepsFromRemote;
  const done = current === undefined ? steps.length : steps.indexOf(current);
  return (
    <ol class="wizard-steps" aria-label="Steps">
      {steps.map((step, at) => (
        <li aria-current={at === done && 'step'}>
          <span class="mark">{at < done ? <Icon name="check" /> : at + 1}</span>
          {step}
          {at < done && <span class="unseen"> (done)</span>}
        </li>
      ))}
    </ol>
  );
}
