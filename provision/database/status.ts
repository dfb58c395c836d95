import { withoutMajority } from '../../admin/cluster/findings.ts';
import type { StatusInfo } from '../../s3db/server/database_service.ts';

const maxNamedRows = 10;

/**
 * Returns a line for each database and for each problem. `healthy` means that there is a leader, and that every
 * database answers, has free space, and votes or is a read replica that follows the leader.
 */
export function describeStatus(
  statuses: ReadonlyMap<number, StatusInfo | string>,
  readReplicas: readonly number[],
): { lines: string[]; healthy: boolean; problems: string[]; databases: object[] } {
  const lines = ['db    role       term   applied      last         log        free       silent peers'];
  const problems: string[] = [];
  let leaders = 0;
  for (const [id, status] of statuses) {
    if (typeof status === 'string') {
      lines.push(`${String(id).padEnd(5)} does not answer: ${status}`);
      problems.push(`db ${id} does not answer`);
      continue;
    }
    if (status.role === 'leader') leaders++;
    lines.push(lineOf(status, statuses));
    if (isReadReplica(status)) {
      const leader = status.peers.find((peer) => peer.id === status.leader_id);
      if (leader?.connection !== 'up')
        problems.push(`db ${id} is a read replica without contact to a leader`);
    } else if (!['leader', 'follower'].includes(status.role)) problems.push(`db ${id} is ${status.role}`);
    if (status.failure !== null) problems.push(`db ${id}: ${status.failure}`);
    if (status.disk.low) problems.push(`db ${id} has less free space than its reserve: writes are refused`);
    if (status.state.restoring) problems.push(`db ${id}: a restore is under way, or was not finished`);
  }
  const undecided = [...statuses.values()]
    .filter((status) => typeof status !== 'string')
    .filter((status) => status.state.comparison === 'undecided');
  if (undecided.length > 0) {
    const rows = new Set(undecided.flatMap(({ state }) => state.differing_rows));
    const named = rows.size === 0 ? '' : `: ${[...rows].slice(0, maxNamedRows).map(rowName).join(', ')}`;
    problems.push(`the databases hold different rows, and no majority agrees${named}`);
  }
  if (readReplicas.length > 0) {
    lines.push(`read replicas, which don't count for a majority: db ${readReplicas.join(', ')}`);
  }
  if (leaders === 0) problems.push('there is no leader');
  const databases = [...statuses].map(([id, status]) =>
    typeof status === 'string' ? { id, error: status } : status,
  );
  return {
    lines: [
      ...lines,
      ...problems.map((problem) => `! ${problem}`),
      ...(leaders === 0 ? [withoutMajority] : []),
    ],
    healthy: problems.length === 0,
    problems,
    databases,
  };
}

/** Returns a row's name for people: its table and its key, in which unprintable bytes are escaped. */
function rowName(hex: string): string {
  const [table = '', ...key] = Buffer.from(hex, 'hex').toString('latin1').split('\0');
  return `${table} ${JSON.stringify(key.join('\0'))}`;
}

function isReadReplica(status: StatusInfo): boolean {
  return status.role === 'learner' && status.read_replicas?.includes(status.id) === true;
}

function lineOf(status: StatusInfo, all: ReadonlyMap<number | string, unknown>): string {
  // A replica keeps trying to reach those of its config that have left.
  const silent = status.peers
    .filter((peer) => peer.connection !== 'up' && (peer.member !== 'none' || all.has(peer.id)))
    .map((peer) => String(peer.id));
  const free = status.disk.free_bytes;
  return [
    String(status.id).padEnd(5),
    (isReadReplica(status) ? 'read' : status.role).padEnd(10),
    String(status.term).padEnd(6),
    String(status.applied_index).padEnd(12),
    String(status.last_index).padEnd(12),
    mebibytes(status.log.bytes).padEnd(10),
    (free === null ? '?' : mebibytes(free)).padEnd(10),
    silent.length === 0 ? '-' : silent.join(', '),
  ].join(' ');
}

function mebibytes(bytes: number): string {
  return `${Math.round(bytes / 1024 / 1024)} MiB`;
}
