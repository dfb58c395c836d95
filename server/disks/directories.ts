import type { FailedDiskView } from '../../admin/cluster/cluster_view.ts';
import type { DbConfig, NodeConfig } from '../config/roles.ts';

/** Directory of a shard node or of a database replica. */
export interface DataDirectory extends Pick<FailedDiskView, 'role' | 'id' | 'host' | 'path'> {
  /** Whether the directory is used only if it has a mark. Otherwise an empty one counts as a new disk at the start. */
  readonly requiresMark: boolean;
}

/** Reason why a directory is out of service. */
export type DiskProblem = Pick<FailedDiskView, 'state' | 'reason'>;

/** Returns the directories of these shard nodes and replicas. */
export function directoriesOf(members: {
  readonly nodes: readonly NodeConfig[];
  readonly dbs: readonly DbConfig[];
}): DataDirectory[] {
  const directory = (role: DataDirectory['role'], member: NodeConfig | DbConfig): DataDirectory => {
    const { id, host, path } = member;
    return { role, id, host, path, requiresMark: member.require_mark === true };
  };
  return [
    ...members.nodes.map((node) => directory('node', node)),
    ...members.dbs.map((db) => directory('db', db)),
  ];
}

/** Returns a name for messages, such as `shard node 3`. */
export function nameOf({ role, id }: Pick<DataDirectory, 'role' | 'id'>): string {
  return `${role === 'node' ? 'shard node' : 'database'} ${id}`;
}
