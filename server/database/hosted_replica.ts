/** Both sides of a database replica on a storage thread. */
import type { MessagePort } from 'node:worker_threads';
import type { StatusInfo } from '../../s3db/server/database_service.ts';
import { newPort } from '../../base/threads/calls.ts';
import type { NearReplica } from '../../s3db/client/near_database.ts';
import { serveDatabase, ThreadDatabase } from '../../s3db/client/thread_database.ts';
import type { S3dbServer } from '../../s3db/server/server.ts';
import { openHosted } from '../disks/hosted_part.ts';
import type { DiskContext } from '../disks/own_disks.ts';
import { databaseMetricsReaders } from '../gateway/metrics_token.ts';
import type { ReplicaAccess } from '../process/threads/offers.ts';
import type { Threads } from '../process/threads/threads.ts';
import { discoverFor, openReplica } from './open_replica.ts';

/** Replica of this process, as a gateway uses it. */
export interface NearbyReplica {
  readonly server: Pick<S3dbServer, 'id' | 'healthy' | 'leads'> &
    Partial<Pick<S3dbServer, 'learn' | 'logFeed'>>;
  readonly database: NearReplica;
  /** Present on the main thread. */
  readonly status?: () => Promise<StatusInfo>;
}

/** Replica of this process, as the main thread looks after it. */
export interface OwnReplica extends NearbyReplica {
  readonly server: NearbyReplica['server'] & Pick<S3dbServer, 'ready'>;
  /** Present if it runs on the main thread. */
  readonly local?: S3dbServer;
  /** Opens a connection for another thread. */
  readonly connect: () => ReplicaAccess;
}

interface ReplicaOffer extends Pick<S3dbServer, 'ready' | 'learn' | 'status'> {
  standing(): Int32Array;
  serve(port: MessagePort): void;
}

const standings = { away: 0, follower: 1, leader: 2 } as const;
/** A standing that is out of date only costs time: a call that the replica can't answer goes to the others. */
const publishEveryMs = 100;

/** Opens a replica on this storage thread. */
export async function offerReplica(context: DiskContext, id: number): Promise<ReplicaOffer> {
  const { roles, meters } = context;
  const db = roles.dbs.find((one) => one.id === id);
  if (db === undefined || meters === undefined) throw new Error(`db ${id} does not belong to this thread`);
  const server = await openReplica(context, {
    db,
    discovery: await discoverFor(context, db),
    registry: meters.registry,
    mayReadMetrics: await databaseMetricsReaders(context),
  });
  return offerOf(context, server);
}

/** Returns a replica that runs on the main thread. */
export function localReplica(context: DiskContext, server: S3dbServer): OwnReplica {
  let offer: ReplicaOffer | undefined;
  const connect = (): ReplicaAccess => {
    const made = (offer ??= offerOf(context, server));
    return { id: server.id, standing: made.standing(), port: newPort((port) => made.serve(port)) };
  };
  return { server, local: server, database: server.database(), connect, status: async () => server.status() };
}

function offerOf({ shutdown, signal }: DiskContext, server: S3dbServer): ReplicaOffer {
  const { id } = server;
  const database = server.database();
  const standing = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const publish = (): void => {
    const role = server.leads ? 'leader' : 'follower';
    Atomics.store(standing, 0, standings[server.healthy && !signal.aborted ? role : 'away']);
  };
  publish();
  const timer = setInterval(publish, publishEveryMs);
  shutdown.add(`standing of database ${id}`, async () => {
    clearInterval(timer);
    publish();
  });
  return {
    ready: (timeoutMs) => server.ready(timeoutMs).then(publish),
    learn: (list) => server.learn(list),
    status: () => server.status(),
    standing: () => standing,
    serve: (port) => {
      const served = serveDatabase(port, database);
      shutdown.add(`connection of a thread to database ${id}`, async () => served.close());
    },
  };
}

/** Has the replica's storage thread open it. */
export async function openHostedReplica(
  context: DiskContext,
  { threads, id }: { readonly threads: Threads; readonly id: number },
): Promise<OwnReplica> {
  const calls = await openHosted<ReplicaOffer>(context, { threads, role: 'db', id });
  const standing = await calls.call('standing');
  const connect = (): ReplicaAccess => ({ id, standing, port: newPort((port) => calls.tell('serve', port)) });
  const { server, database } = replicaThrough(connect());
  const control: Pick<S3dbServer, 'ready' | 'learn'> = {
    ready: (timeoutMs) => calls.call('ready', timeoutMs),
    learn: (list) => calls.tell('learn', list),
  };
  return { server: Object.assign(server, control), database, connect, status: () => calls.call('status') };
}

export function replicaThrough({ id, port, standing }: ReplicaAccess): NearbyReplica {
  return {
    database: new ThreadDatabase(port),
    server: {
      id,
      get healthy() {
        return Atomics.load(standing, 0) !== standings.away;
      },
      get leads() {
        return Atomics.load(standing, 0) === standings.leader;
      },
    },
  };
}
