import { resolve } from 'node:path';
import type { DiskChange } from '../../../admin/cluster/api.ts';
import { codeText, isSameCode } from '../../../backend/distributed/erasure/codec.ts';
import { hasCode } from '../../../base/system_errors.ts';
import type { Config } from '../../../server/config/config.ts';
import { offerDisk } from '../../../server/cluster/disk_changes/offers.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';
import { AnsweredError } from '../client/https_call.ts';
import { warnIfStopped } from '../maintenance/rebalance.ts';
import { admitDisk } from '../../../provision/service/sandbox.ts';
import { loadHostConfig, thisHost } from './this_host.ts';
import { withFolderOfOwner } from '../../../server/disks/owners.ts';
import { keyLines } from '../recovery_key/key_lines.ts';
import { addRecoveryKey, isStoreOfServer, orderGrowth } from '../../../provision/grow/order.ts';
import { NotMountedError } from '../../../server/disks/mark_disk.ts';

/** Runs `s3d disk add PATH...`, which offers paths of this host and has the running process take them. */
export async function addDisk(call: Call): Promise<void> {
  if (call.args.includes('')) throw call.mistake('PATH is empty');
  const paths = [...new Set(call.args.map((path) => resolve(path)))];
  if (paths.length > 1 && call.has('node-port')) throw call.mistake('-node-port is for one disk');
  const config = await loadHostConfig(call);
  if (config.backend === 'filesystem') return addAtNextStart(call, { config, paths });
  const node = neighbour(call, config);
  const client = await AdminClient.open(call);
  const before = await client.call('GET /code');
  const disks: DiskChange[] = [];
  for (const path of paths) {
    const more = path !== paths.at(-1);
    const added = await addOne(call, { config, client, node, path, more }).catch((error: unknown) => {
      if (disks.length > 0)
        call.output.warn(
          `${disks.map((disk) => disk.path).join(', ')} stay in service; run the command again for the rest`,
        );
      throw error;
    });
    disks.push(added);
  }
  const { code } = await client.call('GET /code');
  call.output.result({ ...disks.at(-1), disks, code }, [
    ...disks.flatMap((added) => [
      `${added.path} is in service as shard node ${added.node}`,
      ...(added.port === undefined
        ? []
        : [`the other hosts must reach port ${added.port} of ${added.host}, by UDP and TCP`]),
      ...added.warnings.map((warning) => `warning: ${warning}`),
    ]),
    `${disks.length === 1 ? 'it' : 'each'} gets its share of the shards by itself; 's3d admin rebalance status' shows how far that is`,
    ...(isSameCode(code, before.code)
      ? []
      : [
          `new objects get the code ${codeText(code)}; 's3d admin health' shows what may fail, and what is still less protected`,
        ]),
  ]);
  await warnIfStopped(call);
}

/** A store of the filesystem backend has no shard nodes yet. Its next start converts it, and adds the disks. */
async function addAtNextStart(
  call: Call,
  { config, paths }: { readonly config: Config; readonly paths: readonly string[] },
): Promise<void> {
  const unfit = ['node', 'node-port', 'weight', 'set'].find((flag) => call.has(flag));
  if (unfit !== undefined) throw call.mistake(`-${unfit} is for a store that has several disks already`);
  const order = paths.map((path) => ({ path, system_disk: call.has('system-disk') }));
  const warnings = await orderGrowth(config, order).catch(withSystemDiskAdvice);
  for (const path of paths) {
    await admitDisk(config, path);
    await withFolderOfOwner({ config, disk: path }, () => Promise.resolve());
  }
  const key = await addRecoveryKey(config);
  call.output.result({ status: 'needs_restart', paths, warnings, recovery_key: key }, [
    ...(key === undefined ? [] : keyLines(key)),
    ...warnings.map((warning) => `warning: ${warning}`),
    `restart s3d, which then adds ${paths.join(', ')} and spreads the objects over all disks while it serves them`,
    ...(isStoreOfServer(config.base_path)
      ? [
          "add the new disks to the line of 's3d server' too, so that it finds the store without the first one",
        ]
      : []),
    'after that, releases before 0.18.0 no longer start on this store',
  ]);
}

function withSystemDiskAdvice(error: unknown): never {
  const isUnmounted =
    error instanceof NotMountedError || (error instanceof AnsweredError && error.refusal === 'system_disk');
  if (!isUnmounted) throw error;
  throw new UsageError(`${error.message}, or add -system-disk if it belongs there`, { kind: 'refused' });
}

interface NewDisk {
  readonly config: Config;
  readonly client: AdminClient;
  readonly node: number;
  readonly path: string;
  /** Whether another disk follows. */
  readonly more: boolean;
}

async function addOne(call: Call, { config, client, node, path, more }: NewDisk): Promise<DiskChange> {
  const body = {
    node,
    path,
    system_disk: call.has('system-disk'),
    port: call.number('node-port'),
    weight: call.number('weight'),
    set: call.number('set'),
    // Earlier versions refuse the field.
    ...(more && { more }),
  };
  if (await admitDisk(config, path))
    call.output.note(
      'the service may now write to this disk; if it finds the disk read-only, restart it and run this again',
    );
  const withdraw = await offerDisk(config, path).catch((error: unknown) => {
    if (!hasCode(error, 'EACCES', 'EPERM', 'EROFS', 'ENOENT')) throw error;
    throw new UsageError(
      `can't write to ${config.base_path}; run this on the disk's host, as root or as the user that runs s3d`,
    );
  });
  return withFolderOfOwner({ config, disk: path }, () => client.call('POST /disks/add', { body }))
    .catch(withSystemDiskAdvice)
    .finally(withdraw);
}

/** Returns a node of the process that is to run the disk. */
function neighbour(call: Call, config: Config): number {
  const id = call.number('node');
  const nodes = config.nodes.filter((node) => id === undefined || node.id === id || node.beside === id);
  if (nodes.length === 0) throw call.mistake(`-node: ${config.file} has no [[nodes]] with id ${id}`);
  const host = thisHost(nodes, { config, host: call.text('node-host'), what: 'nodes' });
  return Math.min(...nodes.filter((node) => node.host === host).map((node) => node.id));
}
