/**
 * `make bench-s3db BESIDE=../other-checkout [MINUTES=10] [ONLY='load']`: compares the metadata databases of this
 * checkout and of another one. Both run with three replicas on the same machine and are measured in turns. The client
 * of this checkout sends the load to both, through the transport that gateways use and through REST. The time includes
 * starting and warming up the servers.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { loadClusterSecret } from '../../../server/certificates/cluster_secret.ts';
import { DatabaseClient } from '../../../s3db/client/client.ts';
import type { Database } from '../../../s3db/database.ts';
import { LaneLink } from '../../../s3db/client/lane_link.ts';
import { dialPeer } from '../../../transport/peer.ts';
import { certificateName } from '../../../transport/peer_name.ts';
import { Cluster } from '../../harness/cluster.ts';
import { writeTestConfig } from '../../harness/test_config.ts';
import { measure } from '../measured.ts';
import { besideOptions } from './options.ts';
import { compareInTurns, type Contender } from './turns.ts';

interface DatabaseLoad {
  readonly name: string;
  readonly operation: 'put' | 'get';
  readonly clients: number;
  readonly way: 'lane' | 'rest';
}

interface RunningDatabase extends Contender<DatabaseLoad> {
  readonly stop: () => Promise<void>;
}

const table = 'bench';
const keys = 5000;
const value = new Uint8Array(256).fill(7);
/** Long enough for a busy machine, which isn't a failure. */
const deadlineMs = 60_000;
const restClients = 64;
const loads: readonly DatabaseLoad[] = [
  { name: 'put x 1', operation: 'put', clients: 1, way: 'lane' },
  { name: 'put x 64', operation: 'put', clients: 64, way: 'lane' },
  { name: 'get x 1', operation: 'get', clients: 1, way: 'lane' },
  { name: 'get x 64', operation: 'get', clients: 64, way: 'lane' },
  { name: 'REST put x 64', operation: 'put', clients: restClients, way: 'rest' },
  { name: 'REST get x 64', operation: 'get', clients: restClients, way: 'rest' },
];

async function start(program: string): Promise<RunningDatabase> {
  const config = await writeTestConfig({ nodes: 0, databases: 3 });
  const cluster = await Cluster.start(config.file, { program });
  const clients: Database[] = [];
  const stop = async (): Promise<void> => {
    for (const client of clients) await client.close();
    await cluster.stop('SIGTERM');
    await config.remove();
  };
  try {
    const { clusterId, secret } = await loadClusterSecret(cluster.config.cluster.secret_file);
    const ca = await readFile(join(config.basePath, 'certs', 'ca.pem'), 'utf8');
    const { db: replicas, region } = cluster.config;
    const lane = DatabaseClient.over(
      replicas.map(({ id, host, port, raft_port }) => {
        const peer = dialPeer({
          driver: 'http2',
          host,
          port: raft_port,
          peer: `db-${id}`,
          self: 'gateway-1',
          clusterId,
          secret,
          tls: { ca },
        });
        return new LaneLink(`${host}:${port}`, peer);
      }),
    );
    clients.push(lane);
    const [first] = replicas;
    if (first === undefined) throw new Error('the config has no [[db]]');
    const rest = await DatabaseClient.open({
      endpoints: replicas.map(({ id, host, port }) => ({
        host,
        port,
        servername: certificateName(`db-${id}`, clusterId),
      })),
      ca,
      region,
      accessKeyId: first.access_key_id,
      secretAccessKey: first.secret_access_key,
      connections: restClients,
    });
    clients.push(rest);
    for (let n = 0; n < keys; n += 500) {
      const operations = Array.from({ length: 500 }, (_, i) => ({
        type: 'put' as const,
        table,
        key: keyOf(n + i),
        value,
      }));
      await lane.batch({ conditions: [], operations }, { deadlineMs });
    }
    const pids = [...cluster.databases.values()].map(({ pid }) => pid);
    return { pids, stop, run: (load, durationMs) => run({ lane, rest }[load.way], load, durationMs) };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function run(
  database: Database,
  { operation, clients }: DatabaseLoad,
  durationMs: number,
): ReturnType<Contender<DatabaseLoad>['run']> {
  let failed = 0;
  const { calls, perSecond } = await measure({ clients, seconds: durationMs / 1000 }, async (n) => {
    const key = keyOf(n);
    const operations = [{ type: 'put' as const, table, key, value }];
    try {
      if (operation === 'get') await database.get(table, key, { deadlineMs });
      else await database.batch({ conditions: [], operations }, { deadlineMs });
    } catch {
      // On an overloaded machine, some calls fail. They are reported, but don't count for the rate.
      failed++;
    }
  });
  return { requests: calls - failed, failed, seconds: calls / perSecond };
}

function keyOf(n: number): Uint8Array {
  return Buffer.from(`key-${String(n % keys).padStart(28, '0')}`);
}

const startedMs = performance.now();
const { here, other, minutes, print, select } = await besideOptions();
const chosen = select(loads);
print('\nThree database processes, 256-byte values');
const ours = await start(here);
try {
  const theirs = await start(other);
  try {
    const endMs = startedMs + minutes * 60_000;
    await compareInTurns({ here: ours, other: theirs }, { loads: chosen, endMs, print });
  } finally {
    await theirs.stop();
  }
} finally {
  await ours.stop();
}
