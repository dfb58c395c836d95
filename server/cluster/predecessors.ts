import { endEarlierEpochs, type Predecessors } from '../../backend/distributed/audit/earlier_epochs.ts';
import type { MemberRegistry } from '../../backend/distributed/members/member_registry.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { abortable } from '../../base/async/waiting.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import type { ProcessContext } from '../process/context.ts';

interface Succession extends Predecessors {
  readonly state: GlobalState;
  readonly registry: Pick<MemberRegistry, 'current'>;
  /** Returns whether this process holds the lock of a shard node, and its metadata is not known to be old. */
  readonly hasTakenOver: () => boolean;
}

const turnMs = 1000;

/** Ends the epochs that a killed process has left on this one's disks. It reads nothing while the members stay the same. */
export function outlivePredecessors(
  { shutdown, logger }: Pick<ProcessContext, 'shutdown' | 'logger'>,
  { state, registry, hasTakenOver, ...predecessors }: Succession,
): void {
  let seenVersion = 0;
  const turn = async (): Promise<number> => {
    const { version } = registry.current;
    if (version === seenVersion || !hasTakenOver()) return turnMs;
    if ((await endEarlierEpochs(state, { ...predecessors, membersVersion: version })) === 0)
      void loop.close();
    seenVersion = version;
    return turnMs;
  };
  const loop: WorkLoop = new WorkLoop({
    name: 'the ending of earlier epochs',
    turn: (signal) => abortable(signal, turn),
    failed: (error) => {
      // Other parts report a database that is away.
      const level = error instanceof UnavailableError ? 'debug' : 'warn';
      logger[level]({ err: error }, 'could not end the epochs of an earlier process; will retry');
      return 10 * turnMs;
    },
  });
  shutdown.add('ending of earlier epochs', () => loop.close());
  loop.start();
}
