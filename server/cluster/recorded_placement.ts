import type { MemberSet } from '../../backend/distributed/members/members.ts';
import { describeSetSize } from '../../shards/errors.ts';
import { UsageError } from '../errors.ts';
import type { ProcessContext } from '../process/context.ts';

/**
 * Checks that the config asks for the placement that the cluster has recorded, and for the recorded sets of this
 * process's nodes.
 * @throws UsageError
 */
export function requireRecordedPlacement(
  { config, roles }: Pick<ProcessContext, 'config' | 'roles'>,
  { setSize, members }: MemberSet,
): void {
  if (config.sets?.size !== setSize) {
    const remedy = setSize === undefined ? 'remove [sets]' : `set [sets] size = ${setSize}`;
    throw new UsageError(
      `${config.file}: sets: the cluster was formatted for ${describeSetSize(setSize)}, but this config asks for ${describeSetSize(config.sets?.size)}; a cluster can't change its placement, so ${remedy}`,
    );
  }
  for (const { id, set } of roles.nodes) {
    const recorded = members.find((member) => member.id === id && member.state !== 'removed')?.set;
    if (set === undefined || recorded === undefined || set === recorded) continue;
    throw new UsageError(
      `${config.file}: nodes: node ${id} is in set ${recorded} of the cluster, not in set ${set}; correct the config, or remove the node and add it again`,
    );
  }
}
