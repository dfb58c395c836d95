import { diskNameOf } from '../../admin/cluster/capacity.ts';
import type { ClusterView, DirectoryView, DiskView } from '../../admin/cluster/cluster_view.ts';
import { reserveOf } from '../../backend/filesystem/disk_space.ts';
import { diskOf, type Disk } from '../../base/files/free_space.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import type { Config } from '../config/config.ts';

/** Time after which a disk counts as not answering. */
const measureMs = 2000;

interface Watched {
  readonly disk: DiskView;
  readonly directory: DirectoryView;
}

/** Shows the disks of the filesystem backend: those of its content, its metadata and the directories that it serves. */
export function filesystemDisks(
  config: Pick<Config, 'base_path' | 'buckets'> &
    Partial<Pick<Config, 'host'>> & { readonly metadata: { readonly path: string } },
  measure: (path: string) => Promise<Disk> = diskOf,
): Pick<ClusterView, 'disks' | 'directories' | 'writeObstacles'> {
  const watch = (user: Pick<DirectoryView, 'role' | 'bucket'>, path: string): (() => Promise<Watched>) => {
    // A network disk that hangs must hold only one thread, however often somebody asks.
    let running: Promise<Disk | undefined> | undefined;
    return async () => {
      // A disk that fails is shown like one that doesn't answer: without its free space.
      running ??= measure(path)
        .catch(() => undefined)
        .finally(() => (running = undefined));
      const disk = await withTimeout(running, { ms: measureMs, late: () => undefined });
      return {
        disk: {
          name: diskNameOf(user),
          freeBytes: disk?.freeBytes,
          isFull: disk !== undefined && disk.freeBytes < reserveOf(disk),
        },
        directory: { ...user, host: config.host ?? '', path, ...disk },
      };
    };
  };
  const own = [
    watch({ role: 'content' }, config.base_path),
    watch({ role: 'metadata' }, config.metadata.path),
  ];
  const served = config.buckets.flatMap(({ name, pathname }) =>
    pathname === undefined ? [] : watch({ role: 'bucket', bucket: name }, pathname),
  );
  const all = (): Promise<Watched[]> => Promise.all([...own, ...served].map((view) => view()));
  return {
    disks: async () => (await all()).map(({ disk }) => disk),
    directories: async () => (await all()).map(({ directory }) => directory),
    writeObstacles: async () =>
      (await Promise.all(own.map((view) => view())))
        .map(({ disk }) => disk)
        .filter(({ freeBytes, isFull }) => isFull || freeBytes === undefined)
        .map(({ name, isFull }) => `the disk with the ${name} ${isFull ? 'is full' : 'does not answer'}`),
  };
}
