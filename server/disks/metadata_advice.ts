/** Tells operators who keep the metadata on hard disks where it would be better. */
import { dirname } from 'node:path';
import { rotates } from '../../base/files/rotation.ts';
import type { Config } from '../config/config.ts';
import type { Roles } from '../config/roles.ts';
import { diskFolder, mountPointOf } from './directories.ts';

interface Places {
  readonly metadata: readonly string[];
  /** Other folders of the store, whose disks could take the metadata. */
  readonly others: readonly string[];
  /** How to get it there. */
  readonly remedy: string;
}

/** Returns undefined unless the system says that metadata is on a hard disk. */
export async function metadataAdvice(
  { metadata, others, remedy }: Places,
  kindOf: (path: string) => Promise<boolean | undefined> = rotates,
): Promise<string | undefined> {
  const those = async (paths: readonly string[], kind: boolean): Promise<string[]> => {
    const kinds = await Promise.all(paths.map((path) => kindOf(path)));
    return paths.filter((_, at) => kinds[at] === kind);
  };
  const slow = await those(metadata, true);
  if (slow.length === 0) return undefined;
  const quick = await those(
    others.filter((path) => !metadata.includes(path)),
    false,
  );
  const better = quick.length === 0 ? 'on an SSD' : `on the SSD of ${quick.slice(0, 3).join(' or ')}`;
  const where = slow.length === 1 ? 'a hard disk' : 'hard disks';
  return `the metadata is on ${where} (${slow.join(', ')}), and small requests would be faster with it ${better}; ${remedy}`;
}

/** Returns the advice for a process that starts. */
export function adviceAtStart(config: Config, roles: Roles): Promise<string | undefined> {
  const isFilesystem = roles.gateway && config.backend === 'filesystem';
  if (!config.disks.copy_state) {
    return metadataAdvice({
      metadata: isFilesystem ? [config.metadata.path] : roles.dbs.map(({ path }) => path),
      others: [config.base_path, ...roles.nodes.map(({ path }) => diskFolder(path))],
      remedy: `stop s3d, move it there, and change ${isFilesystem ? '[metadata] path' : 'the path of its [[db]]'}`,
    });
  }
  // `s3d server` has no place for metadata but its folders.
  return metadataAdvice({
    metadata: roles.dbs.map(({ path }) => mountPointOf(dirname(path))),
    others: roles.nodes.map(({ path }) => mountPointOf(path)),
    remedy: "a store that 's3d init -db-disks' makes can keep it on three SSDs that hold no objects",
  });
}
