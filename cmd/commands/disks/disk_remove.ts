import { basename, dirname, resolve } from 'node:path';
import type { DiskChange } from '../../../admin/cluster/api.ts';
import { shellQuote } from '../../../base/text/shell_quote.ts';
import type { Config } from '../../../server/config/config.ts';
import { disksFilePath, readDiskEntries } from '../../../server/config/disks_file.ts';
import { otherFilesOn, uncheckedText } from '../../../server/cluster/disk_changes/other_files.ts';
import { directoriesOf, type DataDirectory } from '../../../server/disks/directories.ts';
import { isOn } from '../../../server/disks/mark_disk.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { follow, type WorkState } from '../../cli/follow.ts';
import { AdminClient } from '../client/admin_client.ts';
import { removalState } from '../nodes/nodes.ts';
import { loadHostConfig, thisHost } from './this_host.ts';

type Disk = Pick<DiskChange, 'host' | 'path'>;

/** Runs `s3d disk remove PATH`. The disk's process does the work, so it goes on without the command. */
export async function removeDisk(call: Call): Promise<number | undefined> {
  if (call.arg(0) === '') throw call.mistake('PATH is empty');
  const config = await loadHostConfig(call);
  if (config.nodes.length === 0)
    throw new UsageError(
      `this store has one disk only; add another with 's3d disk add' before you remove it`,
      { kind: 'refused' },
    );
  const path = resolve(call.arg(0));
  // The path must not decide this: once it is gone here, a second run would find it on another host.
  const host = thisHost(config.nodes, { config, host: call.text('node-host'), what: 'nodes' });
  const disk = { host, path };
  const [user] = usersOf(disk, config);
  const client = await AdminClient.open(call);
  if (user === undefined) await requireRemoved(disk, { config, client });
  else {
    const node =
      user.role === 'node'
        ? user.id
        : Math.min(...config.nodes.filter((one) => one.host === host).map(({ id }) => id));
    const begun = await client.call('POST /disks/remove', { body: { node, path } });
    begun.warnings.forEach(call.output.warn);
    call.output.note(`${path} is being emptied; keep it mounted until this command ends`);
    const left = await follow(call.output, {
      read: () => progress(client, begun),
      again: `s3d disk remove ${shellQuote(path)}`,
    });
    if (left !== undefined) return left;
    if (usersOf(disk, await loadHostConfig(call)).length > 0) {
      throw new UsageError(
        `the removal has ended, but this host's files still list ${path}: its node was activated again, or this is not ${host}; see 's3d admin node status'`,
        { kind: 'refused' },
      );
    }
  }
  const whole = /^(?:shards|db)$/.test(basename(path)) ? dirname(path) : path;
  const { found, unchecked } = await otherFilesOn(whole, config);
  const needed = [
    ...usersOf({ host, path: whole }, config).flatMap((one) => (isOn(path, one) ? [] : one.path)),
    ...found,
  ];
  const kept = [...needed, ...unchecked];
  const reason = needed.length > 0 ? `s3d still needs ${needed.join(', ')}` : uncheckedText(unchecked);
  call.output.result(
    { ...disk, status: 'removed', kept },
    kept.length > 0
      ? `${path} has no shard node or replica any more, but keep the disk: ${reason}`
      : [
          `s3d no longer uses ${path}, so you can unmount it`,
          'its files were not erased; wipe the disk before you give it away',
        ],
  );
  return undefined;
}

/** Checks that an earlier removal has let the disk go, and that no restore has brought its node back since. */
async function requireRemoved(
  { host, path }: Disk,
  { config, client }: { readonly config: Config; readonly client: AdminClient },
): Promise<void> {
  const entries = (await readDiskEntries(config)).filter((entry) => entry.host === host && isOn(path, entry));
  if (entries.length === 0) {
    const paths = usersOf({ host, path: '' }, config).map((one) => one.path);
    throw new UsageError(
      `s3d on ${host} has nothing at or below ${path}; its paths are: ${paths.slice(0, 20).join(', ')}`,
    );
  }
  const { nodes, repair } = await client.call('GET /nodes');
  if (repair === null)
    throw new UsageError(
      `can't tell whether the store needs ${path}: the metadata database does not answer`,
      { kind: 'unavailable' },
    );
  const back = nodes.find(
    ({ id, membership }) =>
      membership !== 'removed' && entries.some((one) => one.role === 'node' && one.id === id),
  );
  if (back === undefined) return;
  throw new UsageError(
    `keep ${path}: node ${back.id} is a member again, as after a restore, so objects may need its shards; delete "state" from its entry in ${disksFilePath(config)}, restart s3d, and remove the disk again`,
    { kind: 'refused' },
  );
}

function usersOf({ host, path }: Disk, config: Config): DataDirectory[] {
  return directoriesOf({ nodes: config.nodes, dbs: config.db }).filter(
    (one) => one.host === host && isOn(path, one),
  );
}

async function progress(client: AdminClient, { host, path, node }: DiskChange): Promise<WorkState> {
  const { removals } = await client.call('GET /disks/changes');
  const removal = removals.find((one) => one.host === host && one.path === path);
  if (removal === undefined) return { stage: 'done', text: '' };
  if (removal.obstacle !== undefined) return { stage: 'running', text: removal.obstacle };
  const shards = node === undefined ? undefined : await shardProgress(client, node);
  return (
    shards ?? {
      stage: 'running',
      text: 'waiting until s3d has moved any database replica away and closed the disk',
    }
  );
}

async function shardProgress(client: AdminClient, node: number): Promise<WorkState | undefined> {
  const list = await client.call('GET /nodes');
  // Only the disk's process decides that the removal has ended; this gateway may not have heard of it yet.
  const isRemoving = list.nodes.some(({ id, membership }) => id === node && membership === 'removing');
  return isRemoving ? removalState(node, list) : undefined;
}
