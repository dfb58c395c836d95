import { basename, dirname } from 'node:path';
import type { FailedDiskView } from './cluster_view.ts';

/** Returns one line that says which disk is out of service, and why. */
export function failedDiskText({ role, id, host, path, state, reason }: FailedDiskView): string {
  const user = role === 'db' ? 'database' : 'node';
  const condition = state === 'opening' ? 'still being opened' : state;
  return `the disk of ${user} ${id} on ${host}, ${path}, is ${condition}: ${reason}`.replaceAll('\n', '\\n');
}

type Place = Pick<FailedDiskView, 'host' | 'path'>;

/** Returns the path for `disk replace`. `init` puts `shards` and `db` side by side on a disk, and one command serves both. */
export function replacedPath({ host, path }: Place, all: readonly Place[]): string {
  const disk = dirname(path);
  const isOfInit = all.some((one) => one.host === host && one.path === `${disk}/shards`);
  return isOfInit && ['shards', 'db'].includes(basename(path)) ? disk : path;
}
