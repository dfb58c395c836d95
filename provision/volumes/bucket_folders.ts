/** Scripts for MinIO make buckets by `mkdir`, also while it runs. */
import { watch } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { Agent } from 'node:https';
import { isBucketName } from '../../backend/engine/buckets/bucket_names.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import { formatAddress } from '../../base/http/address.ts';
import { httpSender } from '../../base/http/http_sender.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { BucketClient } from '../../s3/client/bucket_client.ts';
import { RequestError } from '../../s3/client/errors.ts';
import { inTime } from '../../server/disks/state_copies.ts';
import type { ProcessContext } from '../../server/process/context.ts';
import type { PreparedStore } from './prepared_store.ts';
import { emptyFolders, maxBucketFolders } from './survey.ts';

/** For file systems that report no changes. */
const pollMs = 10_000;

/** Makes a private bucket for each empty folder that appears in a store of one folder. Call it when clients are served. */
export async function watchBucketFolders(context: ProcessContext, store: PreparedStore): Promise<void> {
  const [disk] = store.disks;
  if (disk === undefined || store.plan !== undefined) return;
  const { path } = disk;
  const list = async (): Promise<Set<string>> =>
    new Set((await inTime(path, readdir(path))).filter(isBucketName));
  // MinIO's own buckets come only by the migration. A folder counts once, so a bucket that a client deletes stays deleted.
  let known = store.besideMinio || disk.hasMinio ? await list() : new Set(disk.bucketFolders);
  const warn = (error: unknown): number => {
    context.logger.warn(
      { path, problem: messageOf(error) },
      'new folders may not become buckets; will retry',
    );
    return 6 * pollMs;
  };
  const loop = new WorkLoop({
    name: 'the watch for new folders',
    turn: async (signal) => {
      if (!context.settings.dialect.bucketFolders) return pollMs;
      const names = await list();
      known = known.intersection(names);
      const added = [...names.difference(known)].slice(0, maxBucketFolders);
      for (const name of added) {
        if ((await inTime(path, emptyFolders(path, [name]))).length > 0)
          await makeBucket(context, { store, name, signal });
        known.add(name);
      }
      return added.length > 0 ? 0 : pollMs;
    },
    failed: warn,
  });
  context.shutdown.add('the watch for new folders', () => loop.close());
  try {
    if (context.settings.dialect.bucketFolders)
      watch(path, { persistent: false, signal: loop.signal }, () => loop.wake()).on('error', warn);
  } catch (error) {
    warn(error);
  }
  loop.start();
}

/** Asks as the administrator at the S3 port, so that every rule for new buckets holds. */
async function makeBucket(
  { config, logger }: ProcessContext,
  {
    store,
    name,
    signal,
  }: { readonly store: PreparedStore; readonly name: string; readonly signal: AbortSignal },
): Promise<void> {
  const host = ['0.0.0.0', '::'].includes(config.host) ? '127.0.0.1' : config.host;
  // This process holds the port, and its certificate may have any name and issuer.
  const agent = config.tls && new Agent({ rejectUnauthorized: false });
  const access = {
    urls: [`${config.tls ? 'https' : 'http'}://${formatAddress({ host, port: config.port })}`],
    ...{ ca: undefined, sender: httpSender({ agent, idleMs: 10_000 }), region: config.region },
    ...{ accessKeyId: store.secrets.root.user, secretAccessKey: store.secrets.root.password },
  };
  try {
    await new BucketClient(access, name).send({ method: 'PUT', body: Buffer.alloc(0), signal });
    logger.info({ bucket: name }, 'made a bucket for a new folder');
  } catch (error) {
    if (!(error instanceof RequestError) || error.isTransient) throw error;
    if (error.code !== 'BucketAlreadyOwnedByYou')
      logger.warn({ bucket: name, problem: error.message }, "a new folder can't become a bucket");
  }
}
