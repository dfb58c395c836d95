import { text } from 'node:stream/consumers';
import { messageOf } from '../../base/text/error_causes.ts';
import { ClientEndpoint } from '../../s3db/client/client_endpoint.ts';
import type { Contact } from '../../s3db/client/replica_discovery.ts';
import { postgresLogin, usesPostgres } from '../config/postgres.ts';
import { hostOf } from '../config/roles.ts';
import type { ProcessContext } from '../process/context.ts';
import { endpointOptions, type DatabaseAccess } from './discovery.ts';

interface Request {
  readonly replicas: readonly Contact[];
  readonly signal: AbortSignal;
}

/** A replica gives up a backup that nobody reads after the same time. */
const stallMs = 60_000;

/** Yields the same bytes that `s3d admin db backup` writes. */
export function backupSource(context: ProcessContext, request: Request): AsyncIterable<Uint8Array> {
  return usesPostgres(context.config) ? fromPostgres(context) : fromReplica(context, request);
}

async function* fromPostgres({
  config,
  identity: { clusterId },
  logger,
}: ProcessContext): AsyncGenerator<Uint8Array> {
  const { Servers } = await import('../../s3db/postgres/servers.ts');
  const { dumpRows } = await import('../../s3db/postgres/backup.ts');
  const servers = new Servers({
    ...postgresLogin(config),
    clusterId,
    logger,
    mayCreate: false,
    onlyReadsTimelines: true,
  });
  try {
    yield* dumpRows(await servers.connection()(), clusterId);
  } finally {
    servers.close();
  }
}

async function* fromReplica(
  { config, roles, identity }: ProcessContext,
  request: Request,
): AsyncGenerator<Uint8Array> {
  const { ca } = await identity.certificate(hostOf(roles, config));
  const access = { config, ca, clusterId: identity.clusterId };
  yield* downloadBackup(access, request);
}

/** Yields a backup from the first replica that gives one. Any will do, because it first catches up with the leader. */
export async function* downloadBackup(
  access: DatabaseAccess,
  { replicas, signal }: Request,
): AsyncGenerator<Uint8Array> {
  const refusals: string[] = [];
  for (const replica of replicas) {
    const endpoint = new ClientEndpoint({ ...endpointOptions(access, replica), maxResponseBytes: -1 });
    const stalled = new AbortController();
    const timer = setTimeout(
      () => stalled.abort(new Error('the backup made no progress for a minute')),
      stallMs,
    ).unref();
    let hasBegun = false;
    try {
      const call = { method: 'GET', path: '/v1/backup', headers: {} } as const;
      const { status, pieces } = await endpoint.download(call, AbortSignal.any([signal, stalled.signal]));
      if (status !== 200) throw new Error(`status ${status} ${await text(pieces)}`);
      for await (const piece of pieces) {
        hasBegun = true;
        timer.refresh();
        yield piece;
      }
      return;
    } catch (error) {
      if (hasBegun || signal.aborted) throw error;
      refusals.push(`database ${replica.id}: ${messageOf(error)}`);
    } finally {
      clearTimeout(timer);
      await endpoint.close();
    }
  }
  throw new Error(`no replica gives a backup (${refusals.join('; ')})`);
}
