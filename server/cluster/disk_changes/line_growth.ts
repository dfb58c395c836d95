import type { Suggestion } from '../../../admin/cluster/api.ts';
import type { DiskToAdd } from '../../../admin/cluster/cluster_control.ts';
import type { MemberRegistry } from '../../../backend/distributed/members/member_registry.ts';
import { withTimeout } from '../../../base/async/waiting.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { shellQuote } from '../../../base/text/shell_quote.ts';
import { isNodeOf, mountPointOf } from '../../disks/directories.ts';
import type { ProcessContext } from '../../process/context.ts';

interface GrowthParts {
  readonly registry: Pick<MemberRegistry, 'change'>;
  /** Adds these disks as one step. Returns the error for each one that has failed. */
  readonly addAll: (orders: readonly DiskToAdd[]) => Promise<ReadonlyMap<string, unknown>>;
}

export interface LineGrowth {
  /** Resolves when the first attempt has ended, or takes long. */
  readonly untilTried: () => Promise<void>;
  readonly suggestions: () => Promise<readonly Suggestion[]>;
}

const retryMs = 10_000;
const firstAttemptMs = 60_000;

/** Adds the new folders on the line of `s3d server`, and those whose adding a crash has cut off. */
export function growByLine(context: ProcessContext, { registry, addAll }: GrowthParts): LineGrowth {
  const { config, roles, logger, shutdown } = context;
  const tried = Promise.withResolvers<undefined>();
  let problems: ReadonlyMap<string, unknown> = new Map();
  let fresh = config.disks.joining;
  const waiting = (): typeof fresh =>
    fresh.filter(({ path }) => !roles.nodes.some((node) => isNodeOf(path, node.path)));
  const hasWork =
    config.disks.joining.length > 0 ||
    (config.disks.copy_state && roles.nodes.some(({ beside }) => beside !== undefined));
  const loop = new WorkLoop({
    name: 'the adding of new folders',
    turn: async () => {
      const { members } = await registry.change((set) => set);
      // A node that was a member and has been removed keeps its `certifiedAs`.
      const reserved = roles.nodes.filter(({ id, beside }) =>
        members.some(
          (one) =>
            one.id === id && beside !== undefined && one.state === 'removed' && one.certifiedAs === undefined,
        ),
      );
      fresh = waiting();
      const disks = [
        ...reserved.map(({ path }) => ({ path: mountPointOf(path), system_disk: false })),
        ...fresh,
      ];
      const before = problems;
      const node = roles.nodes[0]?.id ?? 0;
      const orders = disks.map(({ path, system_disk }) => ({ node, path, allowsSystemDisk: system_disk }));
      problems = orders.length === 0 ? new Map() : await addAll(orders);
      for (const [path, error] of problems)
        if (!before.has(path))
          logger.error({ path, err: error }, 'a folder could not be added to the store; will retry');
      tried.resolve(undefined);
      fresh = fresh.filter(({ path }) => problems.has(path));
      if (problems.size === 0) void loop.close();
      return retryMs;
    },
    failed: (error) => {
      logger.warn({ err: error }, 'could not add the new folders to the store yet; will retry');
      tried.resolve(undefined);
      return retryMs;
    },
  });
  shutdown.add('adding of new folders', () => loop.close());
  if (hasWork) loop.start();
  else tried.resolve(undefined);
  return {
    untilTried: () => withTimeout(tried.promise, { ms: firstAttemptMs, late: () => undefined }),
    suggestions: async () => [
      ...waiting()
        .filter(({ path }) => !problems.has(path))
        .map(({ path }) => ({
          problem: `${path} is joining the store, and is not counted yet`,
          remedy: 'wait a moment',
        })),
      ...[...problems].map(([path, error]) => ({
        problem: `${path} has not joined the store: ${messageOf(error)}`,
        remedy: `correct that, and run on its host: s3d disk add ${shellQuote(path)}`,
      })),
    ],
  };
}
