import { pipeline } from 'node:stream/promises';
import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response';
import type { Context, Hono } from 'hono';
import { BackendError } from '../../backend/errors.ts';
import { noteBackup } from '../../backend/state/backup_rows.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { invalid } from '../../control/refused_error.ts';
import { readJson } from '../http/request_body.ts';
import { done, Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { backups as api } from './api.ts';

interface BackupPorts {
  readonly clusterId: string;
  /** The metadata of buckets and objects. */
  readonly state: GlobalState;
  readonly source: (signal: AbortSignal) => AsyncIterable<Uint8Array>;
}

/** Each running backup keeps the files of its snapshot on the disk. */
const mostAtOnce = 4;
const stallMs = 60_000;
/** A gateway may know the store's time a little later than the replica that gave the backup. */
const aheadMs = 60_000;

export function backupRoutes(
  { access, logger }: Pick<AdminOptions, 'access' | 'logger'>,
  { clusterId, state, source }: BackupPorts,
): Hono<AdminEnv> {
  const router = new Router(api);
  let running = 0;

  /** Other administrators must not get what only the owner of the store's files could read before. */
  const requireConfigKey = ({ var: { credential } }: Context<AdminEnv>): void => {
    const isOfConfig = access?.configured.some(({ accessKeyId }) => accessKeyId === credential.accessKeyId);
    if (isOfConfig !== true || credential.temporary !== undefined)
      throw new BackendError(
        'AccessDenied',
        'a backup of the metadata needs an administrator key of the config',
      );
  };

  router.serveRaw('POST /metadata/backup', async (_, c) => {
    if ((await readJson(c)) !== undefined) throw invalid('expected no request body');
    requireConfigKey(c);
    if (running >= mostAtOnce)
      throw new BackendError('ServiceUnavailable', `${mostAtOnce} backups are running; try again later`);
    const { outgoing } = c.env;
    const ended = new AbortController();
    const pieces = source(ended.signal)[Symbol.asyncIterator]();
    running++;
    try {
      // Until the first piece, an error can still be the answer.
      const first = await pieces.next();
      outgoing.writeHead(200, { 'Content-Type': 'application/octet-stream', 'Cache-Control': 'no-store' });
      outgoing.setTimeout(stallMs, () => outgoing.destroy());
      await pipeline(async function* () {
        for (let piece = first; piece.done !== true; piece = await pieces.next()) yield piece.value;
      }, outgoing).catch((error: unknown) =>
        logger.error({ err: error }, 'a backup of the metadata was not sent to its end'),
      );
      return new Response(null, { headers: RESPONSE_ALREADY_SENT.headers });
    } finally {
      running--;
      ended.abort();
      await pieces.return?.();
    }
  });

  router.serve('POST /metadata/backup/record', ({ body }, c) => {
    requireConfigKey(c);
    const createdMs = Date.parse(body.last_write);
    // Only a backup of s3db has a log index. It names the cluster of the replicas, whose ID is not the store's.
    if (body.index === 0 && body.cluster !== clusterId) throw invalid('the backup is of another store');
    // It would stay the newest backup, and nothing would be kept for the real ones.
    if (createdMs > (state.timeMs() ?? Infinity) + aheadMs || createdMs < 0)
      throw invalid("last_write must be a time that has passed by the store's clock");
    return done(noteBackup(state, { createdMs, index: body.index }));
  });
  return router;
}
