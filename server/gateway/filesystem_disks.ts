import type { ClusterView, DiskView } from '../../admin/cluster/cluster_view.ts';
import { reserveOf } from '../../backend/filesystem/disk_space.ts';
import { diskOf, type Disk } from '../../base/files/free_space.ts';
import { withTimeout } from '../../base/waiting.ts';
import type { Config } from '../config/config.ts';

/** Time after which a disk counts as not answering. */
const measureMs = 2000;

/** Shows the disks of the filesystem backend: those of its content, its metadata and the directories that it serves. */
export function filesystemDisks(
  config: Pick<Config, 'base_path' | 'buckets'> & { readonly metadata: { readonly path: string } },
  measure: (path: string) => Promise<Disk> = diskOf,
): Pick<ClusterView, 'disks' | 'writeObstacles'> {
  const watch = (name: string, path: string): (() => Promise<DiskView>) => {
    // A network disk that hangs must hold only one thread, however often somebody asks.
    let running: Promise<Disk | undefined> | undefined;
    return async () => {
      // A disk that fails is shown like one that doesn't answer: without its free space.
      running ??= measure(path)
        .catch(() => undefined)
        .finally(() => (running = undefined));
      const disk = await withTimeout(running, { ms: measureMs, late: () => undefined });
      return {
        name,
        freeBytes: disk?.freeBytes,
        isFull: disk !== undefined && disk.freeBytes < reserveOf(disk),
      };
    };
  };
  const own = [watch('content', config.base_path), watch('metadata', config.metadata.path)];
  const served = config.buckets.flatMap(({ name, pathname }) =>
    pathname === undefined ? [] : watch(`bucket ${name}`, pathname),
  );
  return {
    disks: () => Promise.all([...own, ...served].map((view) => view())),
    writeObstacles: async () =>
      (await Promise.all(own.map((view) => view())))
        .filter(({ freeBytes, isFull }) => isFull || freeBytes === undefined)
        .map(({ name, isFull }) => `the disk with the ${name} ${isFull ? 'is full' : 'does not answer'}`),
  };
}
