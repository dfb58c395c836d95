import { realpath } from 'node:fs/promises';
import { resolve } from 'node:path';
import { withTimeout } from '../../../base/async/waiting.ts';
import { isUrl } from '../../config/archive.ts';
import type { Config } from '../../config/config.ts';
import { isOn } from '../../disks/mark_disk.ts';

const linkMs = 2000;

/** Returns what the store keeps on a disk beside shards and replicas. A removal moves none of it. */
export async function otherFilesOn(disk: string, config: Config): Promise<string[]> {
  const named = [
    config.base_path,
    config.cluster.secret_file,
    config.encryption.key_file,
    config.backup?.path,
    config.archive.target,
  ];
  const paths = [
    resolve(config.file),
    ...named.flatMap((path = '') => (path === '' || isUrl(path) ? [] : resolve(config.base_path, path))),
  ];
  const [realDisk = disk, ...real] = await Promise.all([disk, ...paths].map(withoutLinks));
  return paths.filter((path, at) => isOn(disk, { path }) || isOn(realDisk, { path: real[at] ?? path }));
}

/** A disk that is dead or hangs must be removable too, so a path that can't be followed counts as it is written. */
function withoutLinks(path: string): Promise<string> {
  return withTimeout(
    realpath(path).catch(() => path),
    { ms: linkMs, late: () => path },
  );
}
