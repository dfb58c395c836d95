import { resolve } from 'node:path';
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

/** Runs `s3d disk add PATH`, which offers a path of this host and has the running process take it. */
export async function addDisk(call: Call): Promise<void> {
  if (call.arg(0) === '') throw call.mistake('PATH is empty');
  const config = await loadHostConfig(call);
  const path = resolve(call.arg(0));
  const body = {
    node: neighbour(call, config),
    path,
    system_disk: call.has('system-disk'),
    port: call.number('node-port'),
    weight: call.number('weight'),
    set: call.number('set'),
  };
  const client = await AdminClient.open(call);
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
  const added = await withFolderOfOwner({ config, disk: path }, () =>
    client.call('POST /disks/add', { body }),
  )
    .catch((error: unknown) => {
      if (!(error instanceof AnsweredError) || error.refusal !== 'system_disk') throw error;
      throw new UsageError(`${error.message}, or add -system-disk if it belongs there`, { kind: error.kind });
    })
    .finally(withdraw);
  call.output.result(added, [
    `${path} is in service as shard node ${added.node}`,
    ...(added.port === undefined
      ? []
      : [`the other hosts must reach port ${added.port} of ${added.host}, by UDP and TCP`]),
    ...added.warnings.map((warning) => `warning: ${warning}`),
    "it gets its share of the shards by itself; 's3d admin rebalance status' shows how far that is",
  ]);
  await warnIfStopped(call);
}

/** Returns a node of the process that is to run the disk. */
function neighbour(call: Call, config: Config): number {
  const id = call.number('node');
  const nodes = config.nodes.filter((node) => id === undefined || node.id === id || node.beside === id);
  if (nodes.length === 0) throw call.mistake(`-node: ${config.file} has no [[nodes]] with id ${id}`);
  const host = thisHost(nodes, { config, host: call.text('node-host'), what: 'nodes' });
  return Math.min(...nodes.filter((node) => node.host === host).map((node) => node.id));
}
