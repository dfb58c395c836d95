import { formatAddress, parseAddress } from '../../../base/http/address.ts';
import type { Call } from '../../cli/call.ts';
import type { Config } from '../../../server/config/config.ts';
import { moveRow, rowOfCluster } from '../../../server/cluster/replica_moves/move_row.ts';
import { UsageError, exitCodes } from '../../../server/errors.ts';
import { DatabaseRefusedError, post, type DatabaseAdmin } from '../../../server/database/database_admin.ts';
import { confirm } from '../../cli/confirm.ts';
import { s3dbConfig, withReplicas } from './open.ts';
import { recoverInPlace } from '../../../provision/recover/lost_majority.ts';

export async function join(call: Call): Promise<void> {
  const config = await s3dbConfig(call);
  const address = joiningAddress(call, config);
  await withReplicas({ call, config }, async (database) => {
    await refuseRetired(database, address.id);
    if (address.read_replica) await requireReadReplicaSupport(database);
    await database.askLeader(post('/v1/join', address));
    await database.discover();
  });
  const role = address.read_replica ? ' as a read replica' : '';
  call.output.result(
    { status: 'announced', ...address },
    `db ${address.id} is announced at ${formatAddress(address)}${role}; start it with an empty directory`,
  );
}

export async function leave(call: Call): Promise<void> {
  const id = idOf(call, call.arg(0));
  await withReplicas({ call, config: await s3dbConfig(call) }, async (database) => {
    await database.askLeader(post('/v1/leave', { id }));
    await database.discover();
  });
  call.output.result({ status: 'left', id }, `db ${id} is no member any more; it may be switched off`);
}

export async function transfer(call: Call): Promise<void> {
  const id = idOf(call, call.arg(0));
  await withReplicas({ call, config: await s3dbConfig(call) }, (database) =>
    database.askLeader(post('/v1/transfer', { id })),
  );
  call.output.result({ status: 'leader', id }, `db ${id} leads`);
}

export async function snapshot(call: Call): Promise<void> {
  const only = call.text('db-node');
  await withReplicas({ call, config: await s3dbConfig(call) }, async (database) => {
    for (const id of only === undefined ? database.addresses.map((one) => one.id) : [idOf(call, only)]) {
      const { index } = await database.ask(id, post('/v1/snapshot', {}));
      call.output.result({ id, index }, `db ${id}: the log begins behind entry ${String(index)}`);
    }
  });
}

export async function recoverCluster(call: Call): Promise<number> {
  const ids = call
    .text('db-node')
    ?.split(',')
    .map((text) => idOf(call, text));
  const id = await recoverInPlace(await s3dbConfig(call), {
    ids,
    confirm: async (question) => {
      if (call.has('yes')) return true;
      if (!process.stdin.isTTY) throw new UsageError('recover: -yes is needed where nobody can be asked');
      return confirm(question);
    },
    reporter: call.output,
    nowMs: Date.now(),
  });
  if (id === undefined) {
    call.output.result({ status: 'unchanged' }, 'nothing was changed');
    return exitCodes.failure;
  }
  call.output.result(
    { status: 'recovered', id },
    `db ${id} is the only voter of a new cluster: start it, then the others`,
  );
  return exitCodes.ok;
}

/** @throws DatabaseRefusedError if a move has retired the ID. The replica would be removed again at once. */
async function refuseRetired(database: DatabaseAdmin, id: number): Promise<void> {
  const [item] = (await database.scan({ table: 'state', prefix: moveRow.key, limit: 1 })).items;
  if (item === undefined) return;
  const { cluster_id: cluster } = await database.askLeader({ method: 'GET', path: '/status', headers: {} });
  if (rowOfCluster(moveRow.decode(item.value), String(cluster)).retired.includes(id))
    throw new DatabaseRefusedError(
      `another replica has taken over from db ${id}; choose an id that was never used`,
    );
}

/** @throws DatabaseRefusedError if a replica runs an older version, which would make a read replica a voter */
async function requireReadReplicaSupport(database: DatabaseAdmin): Promise<void> {
  for (const [id, status] of await database.statuses()) {
    if (typeof status !== 'string' && status.read_replicas === undefined) {
      throw new DatabaseRefusedError(`db ${id} runs a version without read replicas; upgrade it first`);
    }
  }
}

function joiningAddress(
  call: Call,
  config: Config,
): { id: number; host: string; port: number; raft_port: number; read_replica: boolean } {
  const id = idOf(call, call.arg(0));
  const known = config.db.find((db) => db.id === id);
  const text = call.text('address');
  const given = text === undefined ? undefined : parseAddress(text);
  if (text !== undefined && given === undefined)
    throw call.mistake(`-address: HOST:PORT expected, got '${text}'`);
  const address = given ?? known;
  if (address === undefined) {
    throw new UsageError(`${config.file} has no [[db]] with id ${id}: give -address HOST:PORT`);
  }
  const { host, port } = address;
  return {
    id,
    host,
    port,
    raft_port:
      call.number('raft-port') ?? (given === undefined ? known?.raft_port : undefined) ?? port + 1000,
    read_replica: call.has('read-replica') || known?.read_replica === true,
  };
}

function idOf(call: Call, text: string): number {
  const id = Number(text);
  if (!Number.isSafeInteger(id) || id < 1) throw call.mistake(`the id of a [[db]] expected, got '${text}'`);
  return id;
}
