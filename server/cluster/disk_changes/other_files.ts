import { readlink } from 'node:fs/promises';
import { isAbsolute, join, resolve } from 'node:path';
import { withTimeout } from '../../../base/async/waiting.ts';
import { hasCode } from '../../../base/system_errors.ts';
import { isUrl } from '../../config/archive.ts';
import type { Config } from '../../config/config.ts';
import { isOn } from '../../disks/mark_disk.ts';

const linkMs = 2000;
/** Linux follows no more in one path. */
const mostLinks = 40;

interface OtherFiles {
  readonly found: readonly string[];
  /** Paths whose links can't be followed. While there is one, the disk may have more than was found. */
  readonly unchecked: readonly string[];
}

interface Followed {
  readonly path: string;
  /** The path, and what it becomes after each link on its way. */
  readonly names: readonly string[];
  readonly isComplete: boolean;
}

/** Returns what the store keeps on a disk beside shards and replicas. A removal moves none of it. */
export async function otherFilesOn(disk: string, config: Config): Promise<OtherFiles> {
  const named = [
    config.base_path,
    config.cluster.secret_file,
    config.encryption.key_file,
    config.metadata.password_file,
    config.backup?.path,
    config.archive.target,
    ...config.audit_webhooks.map((one) => one.queue_dir),
  ];
  const paths = [
    resolve(config.file),
    ...named.flatMap((path = '') => (path === '' || isUrl(path) ? [] : resolve(config.base_path, path))),
  ];
  const [ofDisk, files] = await Promise.all([follow(disk), Promise.all(paths.map(follow))]);
  const found = files.filter(({ names }) =>
    names.some((path) => ofDisk.names.some((name) => isOn(name, { path }))),
  );
  const unchecked = [ofDisk, ...files].filter((one) => !one.isComplete && !found.includes(one));
  return { found: found.map(({ path }) => path), unchecked: unchecked.map(({ path }) => path) };
}

export function uncheckedText(paths: OtherFiles['unchecked']): string {
  return `s3d can't tell whether it needs other files on it; check ${paths.join(', ')}, which it could not look up`;
}

/** Follows links one by one, because `realpath` tells nothing about a path that ends on a dead or unmounted disk. */
async function follow(path: string): Promise<Followed> {
  const names = [path];
  const walk = async (folder: string, [name, ...rest]: readonly string[]): Promise<boolean> => {
    if (name === undefined) return true;
    const place = join(folder, name);
    let target: string;
    try {
      target = await readlink(place);
    } catch (error) {
      return hasCode(error, 'EINVAL') ? walk(place, rest) : hasCode(error, 'ENOENT', 'ENOTDIR');
    }
    names.push(resolve(folder, target, ...rest));
    return (
      names.length <= mostLinks && walk(isAbsolute(target) ? '/' : folder, [...target.split('/'), ...rest])
    );
  };
  const isComplete = await withTimeout(walk('/', path.split('/')), { ms: linkMs, late: () => false });
  return { path, names, isComplete };
}
