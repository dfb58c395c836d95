import { access } from 'node:fs/promises';
import { join } from 'node:path';
import { withTimeout } from '../../base/async/waiting.ts';
import { isThere } from '../../base/files/is_there.ts';
import { patientForegroundClock } from '../../base/time/patient_clock.ts';
import { LINEAGE_FILE } from '../../shards/lineage_file.ts';
import { hangMs } from '../disks/disk_watch.ts';
import type { ProcessContext } from '../process/context.ts';
import { recipientsFile } from '../recovery_file/recipients.ts';

/**
 * Returns why empty replicas of this process must not found a database; undefined if they may. A store that has lost its
 * replicas would otherwise tell clients that their objects don't exist, and take writes that a recovery then drops.
 * Stores that aren't prepared for `s3d recover`, and processes without shard nodes, start empty to load a backup.
 */
export async function reasonToRecover({
  config,
  roles,
}: Pick<ProcessContext, 'config' | 'roles'>): Promise<string | undefined> {
  if (!config.archive.disks && !(await isThere(recipientsFile(config)))) return undefined;
  // A disk that can't be read is reported by its supervisor.
  const hasServed = Promise.any(roles.nodes.map(({ path }) => access(join(path, LINEAGE_FILE)))).then(
    () => true,
    () => false,
  );
  if (!(await withTimeout(hasServed, { ms: hangMs, clock: patientForegroundClock, late: () => true })))
    return undefined;
  return "this replica is empty, but the disks have been in use; if no other replica is left, stop s3d and run 's3d recover'";
}
