/** The remarks that `health` has about the folders of this host. */
import { dirname, resolve } from 'node:path';
import type { Suggestion } from '../../admin/cluster/api.ts';
import { filesNode } from '../../backend/files_node.ts';
import { isThere } from '../../base/files/is_there.ts';
import { orderFilePath } from '../config/converted.ts';
import type { ProcessContext } from '../process/context.ts';
import { isSame, mountPointOf } from './directories.ts';
import { noteHiddenStores } from './mounts/hidden_stores.ts';
import type { OwnDisks } from './own_disks.ts';

/** Call it once the disks are open. */
export async function hostNotes(
  context: ProcessContext,
  { directories, failed }: OwnDisks,
): Promise<() => Promise<readonly Suggestion[]>> {
  const { config, identity, logger } = context;
  const nodes = directories.filter((one) => one.role === 'node' && !failed.some((disk) => isSame(disk, one)));
  const paths = config.backend === 'filesystem' ? [config.base_path] : nodes.map(({ path }) => path);
  const hidden = await noteHiddenStores(
    paths.map((path) => mountPointOf(resolve(path))),
    { clusterId: identity.clusterId, logger },
  );
  return async () => [...(await hidden()), ...baseDiskNotes(context), ...systemNotes()];
}

/** On macOS, only `F_FULLFSYNC` flushes the drive's cache, and LevelDB doesn't use it. */
function systemNotes(): Suggestion[] {
  if (process.platform !== 'darwin') return [];
  return [
    {
      problem: 'on macOS, a power cut can lose acknowledged writes or damage the metadata',
      remedy: 'use Linux for data that you must keep',
    },
  ];
}

/** Returns the warning for a store in one folder that was told to grow. Whoever waits for `health` must not take that as done. */
export async function pendingGrowth({ config }: ProcessContext): Promise<string[]> {
  const file = orderFilePath(config.base_path);
  return (await isThere(file))
    ? [`the new disks or hosts have not joined yet; restart s3d, or remove ${file}`]
    : [];
}

/** A store that began in one folder has its secrets on its first disk. */
function baseDiskNotes({ config, roles }: ProcessContext): Suggestion[] {
  const first = roles.nodes.find(({ id }) => id === filesNode);
  if (first === undefined || config.nodes.length < 2 || dirname(resolve(first.path)) !== config.base_path)
    return [];
  return [
    {
      problem: `${config.base_path} has this host's secrets beside shard node ${first.id}; if that disk fails, s3d goes on, but can't start here again without a recovery`,
      remedy: 'keep the recovery key and a copy of its folder certs on another machine',
    },
  ];
}
