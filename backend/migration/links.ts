/** Links are versions whose rows are here while their bytes are still at the source. */
import { given } from '../../base/given.ts';
import { endStream } from '../../base/async/owned_stream.ts';
import { commit, type Proposal } from '../engine/commit.ts';
import { refuse, type EngineContext } from '../engine/context.ts';
import { JointBatch } from '../engine/joint_batch.ts';
import { linkVersion, proposeLink } from '../engine/objects/link_version.ts';
import { PendingRows } from '../engine/pending_rows.ts';
import type { ReadRow } from '../engine/read_bucket.ts';
import type { VersionRow } from '../engine/rows/version_row.ts';
import { checkRemovable } from '../engine/versions/object_lock.ts';
import { removeVersion } from '../engine/versions/remove_version.ts';
import { readVersionTarget, type Target } from '../engine/versions/targets.ts';
import { BackendError } from '../errors.ts';
import { RemoteError } from '../remotes/remote.ts';
import { ROWS, type Migration, type VersionName } from './rows.ts';
import { readOf, type Source, type SourceVersion } from './source.ts';
import { foreignOf, isSame, withoutSource, writeOf, type Transfer } from './transfer.ts';

type LinkRequest = Parameters<typeof linkVersion>[1];

export async function addLink(transfer: Transfer, version: SourceVersion): Promise<void> {
  await linkVersion(transfer.context, await requestOf(transfer, version));
}

/** Replaces a `null` version that was overwritten at the source after it had arrived. */
export async function replaceByLink(transfer: Transfer, version: SourceVersion): Promise<void> {
  const { context } = transfer;
  const request = await requestOf(transfer, version);
  const overtaken = (): never => refuse('NoSuchVersion', 'The version was deleted or replaced here.');
  await commit(context, async () => {
    const target = await readVersionTarget(context, { ...request, versionId: version.versionId });
    const old = target.version ?? overtaken();
    if (old.row.isImported !== true || old.row.mtimeMs > version.mtimeMs || isSame(old.row, version))
      overtaken();
    checkRemovable(context, { key: version.key, row: old.row, bucket: target.bucket.row }, undefined);
    const removal = await proposeRemoval(context, target, old);
    const pending = new PendingRows();
    pending.add(removal.operations);
    const link = await proposeLink({ ...context, state: pending.over(context.state) }, request);
    const joint = new JointBatch();
    const batch = joint.add(removal) && joint.add(link) ? joint.batch : undefined;
    return {
      ...(batch ?? overtaken()),
      changes: [removal, link].flatMap(({ changes = [] }) => changes),
      result: undefined,
    };
  });
}

/** Removes a version whose bytes have not arrived by the end of the migration. Its lock protects nothing here. */
export async function dropLink(
  context: EngineContext,
  { bucket }: Migration,
  name: VersionName,
): Promise<void> {
  try {
    await commit(context, async () => {
      const target = await readVersionTarget(withoutSource(context), {
        ...name,
        bucket,
        authorize: () => undefined,
      });
      // If a new migration has begun, the link is its own.
      return target.version?.row.isAtSource === true && !target.bucket.row.settings.has('migration')
        ? proposeRemoval(context, target, target.version)
        : { conditions: [], operations: [], result: undefined };
    });
  } catch (error) {
    // The bucket was deleted, and maybe created again without foreign IDs.
    if (!(error instanceof BackendError && ['NoSuchBucket', 'InvalidArgument'].includes(error.code)))
      throw error;
  }
}

async function proposeRemoval(
  context: EngineContext,
  target: Target,
  version: ReadRow<VersionRow>,
): Promise<Proposal<undefined>> {
  const { conditions, operations, growth } = await removeVersion(context, target, version);
  const change = {
    event: 'ObjectRemoved:Delete',
    bucket: target.bucket.row,
    key: target.key,
    versionId: version.row.versionId,
    atMs: Math.floor(context.clock()),
    growth,
    foreign: 'import',
  } as const;
  return { conditions, operations, changes: [change], freesSpace: true, result: undefined };
}

async function requestOf(transfer: Transfer, version: SourceVersion): Promise<LinkRequest> {
  const { migration, source } = transfer;
  const { remote, bucket } = migration;
  const { key, versionId, etag, sizeBytes } = version;
  const operations = [
    ROWS.link(migration, version).put({ key, versionId }),
    ROWS.newLinks(migration).put({}),
  ];
  const foreign = foreignOf(transfer, version, { kind: 'import', operations });
  return {
    ...(await writeOf(transfer, version, { head: await readAttributes(source, version), foreign })),
    sizeBytes,
    source: { remote, bucket, key, etag, ...given({ versionId: readOf(source, version).versionId }) },
  };
}

/** Reads one byte, because the answer to HEAD has no error code, and in some stores no count of tags. */
async function readAttributes(
  source: Source,
  version: SourceVersion,
): Promise<Parameters<typeof writeOf>[2]['head']> {
  const read = readOf(source, version);
  try {
    const { body, ...head } = await source.bucket.get({
      ...read,
      range: version.sizeBytes > 1 ? { offset: 0, lengthBytes: 1 } : undefined,
    });
    // A connection is only used again if its answer was read.
    await (head.sizeBytes > 1 ? endStream(body) : Array.fromAsync(body)).catch((error: unknown) => {
      // A link needs no bytes. Without it, a damaged version would keep clients from all versions of its key.
      if (!(error instanceof RemoteError)) throw error;
    });
    return head;
  } catch (error) {
    if (!(error instanceof RemoteError)) throw error;
    // An archived version, or one with SSE-C, can't be read. It gets a link too, so that clients can still use its key.
    // Without a count of tags, assume that there are some.
    if (error.code === 'InvalidObjectState') return { tagCount: 1, ...(await source.bucket.head(read)) };
    if (error.code === 'InvalidRequest' && /encrypt/i.test(error.message))
      return { metadata: { system: {}, user: {} }, headers: {} };
    throw error;
  }
}
