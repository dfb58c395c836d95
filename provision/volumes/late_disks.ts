import { realPathOf } from '../../server/disks/links.ts';
import { awaitMounts, type Unmounted } from '../../server/disks/mounts/await_mounts.ts';
import { isBelow, mountOf, readMounts } from '../../base/files/mount_table.ts';
import { UsageError } from '../../server/errors.ts';
import type { Reporter } from '../reporter.ts';
import { surveyDisks } from './survey.ts';

interface Patience {
  readonly say: Reporter['note'];
  readonly allowsSystemDisk: boolean;
  /** False for a recovery, whose operator has mounted what is left. */
  readonly waits: boolean;
}

/**
 * Waits for the folders of the line that should be mounted. A store whose disks are mostly there waits only a moment,
 * because the others may be dead, and the running process takes each that comes.
 * @throws UsageError if the limit passes, and no disk of a store is there; or if a new store would have only some disks
 */
export async function awaitDisks(paths: readonly string[], patience: Patience): Promise<Unmounted> {
  const unmounted = await awaitMounts(paths, {
    ...patience,
    canGoOn: async (mounted) => {
      const { length } = (await surveyDisks(mounted)).filter(({ file }) => file?.isFounded === true);
      return length === 0 ? 'never' : 2 * length >= paths.length ? 'soon' : 'late';
    },
  });
  if (patience.waits && !patience.allowsSystemDisk && unmounted.size === 0) await refuseBareFolders(paths);
  return unmounted;
}

/** If some folders of a new store are disks, one on the file system that has their mount points probably lacks its own. */
async function refuseBareFolders(paths: readonly string[]): Promise<void> {
  const mounts = (await readMounts()) ?? [];
  const points = await Promise.all(
    paths.map(async (path) => mountOf(await realPathOf(path), mounts)?.point ?? '/'),
  );
  const isOuter = (point: string): boolean => points.some((one) => one !== point && isBelow(one, point));
  const bare = paths.filter((_, at) => isOuter(points[at] ?? '/'));
  if (bare.length === 0) return;
  if ((await surveyDisks(paths)).some(({ state, hasMinio }) => state !== 'empty' || hasMinio)) return;
  throw new UsageError(
    `no disk is mounted at ${bare.join(', ')}, unlike at the other folders, so no store is made; mount them, or set S3D_ALLOW_SYSTEM_DISK=on if none belongs there`,
    { kind: 'unavailable' },
  );
}
