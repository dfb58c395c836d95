import type { FailedDiskView } from '../../admin/cluster/cluster_view.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { reusedFor } from '../../base/async/reused_for.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { readFailedDisks } from '../disks/failed_disk_rows.ts';
import type { OwnDisks } from '../disks/own_disks.ts';
import type { ConnectedDatabase } from '../database/databases.ts';
import type { LiveNodes } from './live_nodes.ts';
import { isSame } from '../disks/directories.ts';

/** Time for which a result is reused, because one request for metrics needs it several times. */
const keptMs = 1000;

interface DiskSources {
  readonly state: GlobalState;
  readonly disks: OwnDisks;
  readonly nodes: Pick<LiveNodes, 'members'>;
  readonly database: Pick<ConnectedDatabase, 'status' | 'replicas'>;
}

/**
 * Returns a function that lists the failed disks of all processes. Without the metadata, it knows only this one's, and
 * returns undefined if there are none.
 */
export function viewFailedDisks({
  state,
  disks,
  nodes,
  database,
}: DiskSources): () => Promise<FailedDiskView[] | undefined> {
  const ofOthers = reusedFor(keptMs, async () => {
    const recorded = await readFailedDisks(state).catch((error: unknown) => {
      if (error instanceof UnavailableError) return undefined;
      throw error;
    });
    if (recorded === undefined) return undefined;
    const others = recorded.filter((disk) => !disks.directories.some((own) => isSame(own, disk)));
    const replicas = others.some(({ role }) => role === 'db') ? await database.status.read() : [];
    // A row is outdated if its process couldn't delete it yet, or was replaced by a version that doesn't know such rows.
    return others.filter(({ role, id }) =>
      role === 'db'
        ? !replicas.some((replica) => replica.id === id && replica.up)
        : !nodes.members.some((node) => node.id === id && node.state() === 'up'),
    );
  });
  /** Nobody needs the disk of a member that was removed. */
  const isMember = ({ role, id }: FailedDiskView): boolean =>
    (role === 'db' ? database.replicas() : nodes.members).some((member) => member.id === id);
  return async () => {
    const others = await ofOthers();
    const all = [...disks.failed, ...(others ?? [])].filter(isMember);
    return others === undefined && all.length === 0 ? undefined : all;
  };
}
