import { join } from 'node:path';
import { withTimeout } from '../../base/async/waiting.ts';
import { isThere } from '../../base/files/is_there.ts';
import { patientForegroundClock } from '../../base/time/patient_clock.ts';
import { LINEAGE_FILE } from '../../shards/lineage_file.ts';
import { directoriesOf, type DataDirectory } from '../disks/directories.ts';
import { hangMs } from '../disks/disk_watch.ts';
import { probe } from '../disks/probe.ts';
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
  const disks = directoriesOf({ nodes: roles.nodes, dbs: [] });
  const unused = new Set<DataDirectory>();
  const anyUsed = Promise.withResolvers<'used'>();
  // The error of a disk that can't be read is reported by its supervisor.
  const looks = Promise.allSettled(
    disks.map(async (disk) => {
      if (await isThere(join(disk.path, LINEAGE_FILE))) anyUsed.resolve('used');
      else if (!disk.requiresMark || 'volume' in (await probe(disk, { write: false }))) unused.add(disk);
    }),
  );
  const limit = { ms: hangMs, clock: patientForegroundClock, late: () => 'late' as const };
  const outcome = await withTimeout(Promise.race([anyUsed.promise, looks]), limit);
  if (outcome === 'used')
    return "this replica is empty, but the disks have been in use; if no other replica is left, stop s3d and run 's3d recover'";
  const unknown = disks.filter((disk) => !unused.has(disk)).map(({ path }) => path);
  // A new store may start with bad disks, if most are unused and the others are too few to hold an object.
  const areFew = outcome !== 'late' && unknown.length < unused.size;
  if (unknown.length === 0 || (areFew && unknown.length < config.rs.data)) return undefined;
  return `this replica is empty, and ${unknown.join(', ')} can't be read but may hold a store; mount or repair the disks, and restart s3d`;
}
