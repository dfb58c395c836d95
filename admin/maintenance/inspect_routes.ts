import type { Hono } from 'hono';
import {
  ContentDamagedError,
  ContentMissingError,
  type ContentId,
  type Locator,
} from '../../backend/data_store.ts';
import { inlineId } from '../../backend/distributed/inline_content.ts';
import type { InspectOptions } from '../../backend/distributed/inspect_shards.ts';
import { decodeLocator } from '../../backend/distributed/locator.ts';
import type { InspectedObject } from '../../backend/engine/inspector.ts';
import { BackendError } from '../../backend/errors.ts';
import { given } from '../../base/given.ts';
import type { ClusterView } from '../cluster/cluster_view.ts';
import type { AdminEnv } from '../options.ts';
import { describeMayFail } from '../cluster/protection.ts';
import { Router } from '../http/router.ts';
import { maintenance as api, type PartLayout } from './api.ts';
import type { Maintenance } from './ports.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { isFileLocator } from '../../backend/distributed/former_files.ts';

const maxParts = 100;
/** No further part is begun after this time. */
const pageMs = 5000;
/** Time for one part. Together with `pageMs`, it is below the 30 seconds for which `s3d admin` waits. */
const partMs = 20_000;

type Sources = Maintenance & { readonly view: ClusterView };

/** Route that shows where the parts of an object are stored, and in what state. */
export function inspectRoutes(view: ClusterView, maintenance: Maintenance): Hono<AdminEnv> {
  const router = new Router(api);
  router.serve('GET /buckets/{bucket}/inspect', async ({ path: { bucket }, query }, c) => {
    const { key, version_id: versionId, from_part: from, quick } = query;
    if (maintenance.servedBuckets.includes(bucket)) {
      throw new BackendError(
        'NotImplemented',
        `bucket '${bucket}' serves a directory: its objects are the plain files there`,
      );
    }
    c.set('subject', given({ key, versionId }));
    const object = await maintenance.inspector.object({ bucket, key, ...given({ versionId }) });
    const wanted = object.parts.filter(({ partNumber }) => partNumber >= from);
    const parts: PartLayout[] = [];
    const endMs = performance.now() + pageMs;
    for (const part of wanted.slice(0, maxParts)) {
      const signal = AbortSignal.timeout(partMs);
      parts.push(await describePart({ ...maintenance, view }, { part, reads: quick === 'false', signal }));
      if (performance.now() >= endMs || c.req.raw.signal.aborted) break;
    }
    return {
      bucket,
      key,
      version_id: object.versionId,
      size: object.sizeBytes,
      modified: new Date(object.mtimeMs).toISOString(),
      storage_class: object.storageClass,
      part_count: object.parts.length,
      parts,
      next_part: wanted[parts.length]?.partNumber ?? null,
    };
  });
  return router;
}

async function describePart(
  maintenance: Sources,
  { part, ...options }: InspectOptions & { readonly part: InspectedObject['parts'][number] },
): Promise<PartLayout> {
  const { locator, remote, storedBytes, isEncrypted, isCompressed } = await maintenance.inspector.content(
    part.contentId,
  );
  return {
    number: part.partNumber,
    content_id: Buffer.from(part.contentId).toString('hex'),
    size: part.sizeBytes,
    stored_bytes: storedBytes,
    encrypted: isEncrypted,
    compressed: isCompressed,
    ...(remote === undefined
      ? await describeStorage(maintenance, { locator, ...options })
      : {
          storage: 'remote',
          remote,
          ...(await describeRemote(maintenance, { contentId: part.contentId, ...options })),
        }),
  };
}

/** A read that succeeds says nothing about the spare shards in MinIO's files, so these are counted. */
async function describeRemote(
  { inspector }: Sources,
  { contentId, ...options }: InspectOptions & { readonly contentId: ContentId },
): Promise<Pick<PartLayout, 'state' | 'may_lose'>> {
  const { signal } = options;
  const state = await stateOfCopy(() => inspector.readRemote(contentId, signal), options);
  if (state !== 'ok' && state !== 'unchecked') return { state };
  try {
    const shards = await inspector.shardsInMinio(contentId, signal);
    if (shards === undefined) return { state };
    if (shards.spare < 0) return { state: 'unreadable', may_lose: shards.spare };
    return { state: shards.spare < shards.parity ? 'degraded' : state, may_lose: shards.spare };
  } catch (error) {
    if (signal.aborted) return { state: 'unchecked' };
    if (error instanceof RemoteError) return { state: 'unreadable' };
    throw error;
  }
}

async function describeStorage(
  maintenance: Sources,
  { locator, ...options }: InspectOptions & { readonly locator: Locator },
): Promise<
  Pick<PartLayout, 'storage' | 'state' | 'erasure_code' | 'may_lose' | 'shards' | 'may_fail' | 'crowded'>
> {
  const { cluster } = maintenance;
  if (cluster === undefined || inlineId(locator) !== undefined || isFileLocator(locator)) {
    const state = await stateOfCopy(
      () => maintenance.inspector.readThrough(locator, options.signal),
      options,
    );
    return { storage: inlineId(locator) === undefined ? 'file' : 'inline', state };
  }
  const content = decodeLocator(locator);
  if (content.sizeBytes === 0) return { storage: 'inline', state: 'ok' };
  const shards = await cluster.shards(content, options);
  const usable = shards
    .filter(({ state }) => state === 'ok' || state === 'present')
    .map(({ index }) => index);
  const protection = await maintenance.view.protectionOf?.(content, usable);
  const mayLose = usable.length - content.data;
  const state = mayLose < 0 ? 'unreadable' : 'degraded';
  const whole = shards.some((shard) => shard.state === 'present') ? 'unchecked' : 'ok';
  return {
    storage: 'shards',
    state: mayLose === content.parity ? whole : state,
    erasure_code: { data: content.data, parity: content.parity },
    may_lose: mayLose,
    shards,
    may_fail: protection && describeMayFail(protection.mayFail),
    crowded: protection?.isCrowded,
  };
}

/** Checks content of which the store has no shards: a file, a row of the metadata, or an object in a remote. */
async function stateOfCopy(
  read: () => Promise<void>,
  { reads, signal }: InspectOptions,
): Promise<PartLayout['state']> {
  if (!reads) return 'unchecked';
  try {
    await read();
    return 'ok';
  } catch (error) {
    if (error instanceof ContentMissingError) return 'missing';
    if (error instanceof ContentDamagedError) return 'damaged';
    if (signal.aborted) return 'unchecked';
    if (error instanceof RemoteError) return error.status === 404 ? 'missing' : 'unreadable';
    throw error;
  }
}
