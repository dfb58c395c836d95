import { resolve } from 'node:path';
import { isUrl } from '../../config/archive.ts';
import type { Config } from '../../config/config.ts';
import { follow } from '../../disks/links.ts';
import { isOn } from '../../disks/mark_disk.ts';

interface OtherFiles {
  readonly found: readonly string[];
  /** Paths whose links can't be followed. While there is one, the disk may have more than was found. */
  readonly unchecked: readonly string[];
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
