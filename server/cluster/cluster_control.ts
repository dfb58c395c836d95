import type { Logger } from '../../base/logger.ts';
import { randomBytes } from 'node:crypto';
import { auditApprovedKey } from '../../backend/state/audit_report.ts';
import { systemClock } from '../../base/time/clock.ts';
import { balanceMembers, locateHost } from '../../backend/distributed/members/balancing.ts';
import type { MemberRegistry } from '../../backend/distributed/members/member_registry.ts';
import {
  activateMember,
  addMember,
  emptyMember,
  MemberChangeError,
  replaceMember,
  weighMember,
  type MemberSet,
} from '../../backend/distributed/members/members.ts';
import { changeErasureSet } from '../../backend/distributed/members/set_changes.ts';
import { NodeLineage } from '../../backend/distributed/audit/node_lineage.ts';
import { defaultTiming, type Membership } from '../../backend/distributed/ports.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { auditHaltedKey, Lineage } from '../../backend/state/lineage.ts';
import { refuseWhileHalted } from '../../admin/cluster/audit_view.ts';
import type { ClusterControl, DiskControl } from '../../admin/cluster/cluster_control.ts';
import { ControlRefusedError } from '../../control/refused_error.ts';
import type { StoreCode } from './store_code.ts';
import type { OldStateWatch } from './old_state/watch.ts';
import { needForFiles } from '../../backend/distributed/former_files.ts';
import { filesNode } from '../../backend/files_node.ts';

interface ControlParts {
  readonly registry: MemberRegistry;
  readonly state: GlobalState;
  readonly nodes: Membership;
  readonly logger: Logger;
  /** Returns the maximum number of nodes that a new object needs, beside what the code in the members needs. */
  readonly shards: (set: MemberSet) => number;
  readonly code: Pick<StoreCode, 'withoutNeedFor'>;
  readonly oldState?: OldStateWatch | undefined;
  /** Returns whether a node's disk has shards of objects that are only in MinIO's files. */
  readonly hasMinioShards?: (id: number) => Promise<boolean>;
}

/** Returns the functions with which the admin listener changes the cluster's shard nodes and decides about orphans. */
export function clusterControl(parts: ControlParts): Omit<ClusterControl, keyof DiskControl> {
  const { registry, state, nodes, logger, shards, code, oldState } = parts;
  const clock = systemClock;
  const lineage = new Lineage({ state, clock, randomBytes, logger });
  const marks = new NodeLineage({ lineage, nodes, clock, timing: defaultTiming, logger });
  const change = async (apply: (set: MemberSet) => MemberSet): Promise<void> => {
    try {
      await registry.change(apply);
    } catch (error) {
      if (error instanceof MemberChangeError) throw new ControlRefusedError(error.code, error.message);
      throw error;
    }
  };
  // A removal moves only the shards that the metadata knows, and its end tells the operator that the disk can go.
  const refuseRemovalWhileHalted = async (name: string): Promise<void> => {
    if (!(await state.exists('state', auditHaltedKey))) return;
    throw new ControlRefusedError(
      'audit_halted',
      `deletion is halted, so ${name} may have objects that this metadata doesn't know; check your objects and run 's3d admin audit resume' first, or drain it and keep its data`,
    );
  };
  const empty = async (id: number, remove: boolean): Promise<void> => {
    if (remove) await refuseRemovalWhileHalted(`node ${id}`);
    // Emptying a node moves only shards. A disk that is away may come back with the only copy of its files.
    const need = id === filesNode ? await needForFiles(state) : undefined;
    if (need !== undefined) throw new ControlRefusedError('has_files', `the disk of node ${id} ${need}`);
    const isUp = nodes().some((node) => node.id === id && node.state() !== 'down');
    if (isUp && (await parts.hasMinioShards?.(id)) === true)
      throw new ControlRefusedError(
        'has_files',
        `the disk of node ${id} has MinIO's shards of objects that are not copied yet; wait for 's3d admin migrate status -wait'`,
      );
    await change((set) => emptyMember(code.withoutNeedFor(set, id), { id, remove, shards: shards(set) }));
  };
  return {
    add: (node) => change((set) => addMember(set, node)),
    activate: (id) => change((set) => activateMember(set, id)),
    drain: (id) => empty(id, false),
    remove: (id) => empty(id, true),
    replace: (at) => change((set) => replaceMember(set, at)),
    weigh: (id, weight) => change((set) => weighMember(set, { id, weight })),
    locate: (at) => change((set) => locateHost(set, at)),
    balance: () => change((set) => balanceMembers(set)),
    changeSet: async (id, how) => {
      if (how === 'remove') await refuseRemovalWhileHalted(`set ${id}`);
      await change((set) => changeErasureSet(set, { id, change: how }));
    },
    acceptOlder: async () => oldState?.acceptOlder(),
    acceptMissing: async () => oldState?.acceptMissing(),
    resumeAudit: async () => {
      await oldState?.acceptOlder();
      await lineage.resume(marks.stores());
    },
    approveAudit: async () => {
      await refuseWhileHalted(state);
      await state.set('state', auditApprovedKey, new Uint8Array([1]));
    },
  };
}
