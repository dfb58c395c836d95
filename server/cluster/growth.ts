import type { Suggestion } from '../../admin/cluster/api.ts';
import type { MemberRegistry } from '../../backend/distributed/members/member_registry.ts';
import { advanceGrowth, type MemberSet } from '../../backend/distributed/members/members.ts';
import { abortable } from '../../base/async/waiting.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import type { Logger } from '../../base/logger.ts';
import { systemClock, type Clock } from '../../base/time/clock.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import type { Config } from '../config/config.ts';
import type { Moves } from './replica_moves/start_moves.ts';
import type { StoreCode } from './store_code.ts';

interface GrowthParts {
  readonly registry: Pick<MemberRegistry, 'current' | 'change'>;
  readonly code: Pick<StoreCode, 'followGrowth'>;
  readonly logger: Logger;
  readonly clock?: Clock;
}

const turnMs = 1000;
/** Time after which a step ends although more members were expected: the command was killed, or a host didn't start. */
const openMs = 60_000;

/** Returns the loop that lets the store's code follow its growth. It reads nothing while the members stay the same. */
export function growthLoop({ registry, code, logger, clock = systemClock }: GrowthParts): WorkLoop {
  let followedVersion = 0;
  let step = { sinceVersion: 0, seenMs: 0 };
  let lastFailure: string | undefined;
  const follow = async (): Promise<number> => {
    const { version, growth } = registry.current;
    if (growth?.stage === 'open') {
      const { sinceVersion } = growth;
      if (step.sinceVersion !== sinceVersion) step = { sinceVersion, seenMs: clock.monotonicMs() };
      if (clock.monotonicMs() - step.seenMs >= openMs)
        await registry.change((set) =>
          set.growth?.sinceVersion === sinceVersion ? advanceGrowth(set, 'due') : set,
        );
    }
    if (version !== followedVersion && (await code.followGrowth())) followedVersion = version;
    return turnMs;
  };
  return new WorkLoop({
    name: 'the choice of the code',
    clock,
    turn: (signal) => abortable(signal, follow),
    failed: (error) => {
      // Other parts report a database that is away.
      const isNews = !(error instanceof UnavailableError) && String(error) !== lastFailure;
      logger[isNews ? 'warn' : 'debug']({ err: error }, 'could not fit the code to the disks; will retry');
      lastFailure = String(error);
      return 2 * turnMs;
    },
  });
}

/** People take a disk out once `health` passes, so it must not before the store has the protection that it is about to get. */
export async function changesUnderWay(parts: {
  readonly code: Pick<StoreCode, 'isAboutToChange'>;
  readonly mover: Pick<Moves, 'isUnderWay'> | undefined;
}): Promise<string[]> {
  const [ofCode, ofReplicas] = await Promise.all([parts.code.isAboutToChange(), parts.mover?.isUnderWay()]);
  return [
    ...(ofCode ? ['the store is about to get the code for its new disks'] : []),
    ...(ofReplicas === true ? ['database replicas are being added or moved'] : []),
  ].map((problem) => `${problem}; wait, and take no disk out until then`);
}

/** Names the hosts of the config that have never joined, as after `s3d init -grow`. */
export function absentHosts({ nodes }: Pick<Config, 'nodes'>, { version, members }: MemberSet): Suggestion[] {
  // Until the members have been read, all hosts would seem absent.
  if (version === 0) return [];
  return [...Map.groupBy(nodes, ({ host }) => host)]
    .filter(([, own]) => !own.some(({ id }) => members.some((member) => member.id === id)))
    .map(([host]) => ({
      problem: `${host} is in the config, but has not joined the store`,
      remedy: `start s3d on ${host}`,
    }));
}
