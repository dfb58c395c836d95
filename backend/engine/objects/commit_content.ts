import { isDeepStrictEqual } from 'node:util';
import { given } from '../../../base/given.ts';
import type { Condition } from '../../../s3db/database.ts';
import type {
  Bucket,
  Checksum,
  DecideOwnership,
  ForeignVersion,
  ObjectLock,
  ObjectMetadata,
  ObjectOwnership,
  ObjectWritten,
  Owner,
  Preconditions,
  RequestOrigin,
  Tags,
} from '../../backend.ts';
import { commit, CommitUnknownError, type Proposal } from '../commit.ts';
import type { EngineContext } from '../context.ts';
import { replaceCurrent, shownVersionId } from '../versions/current_version.ts';
import { expirationField } from '../versions/expiration.ts';
import { discard, type IngestedContent } from '../content/ingest.ts';
import type { ObjectEvent } from '../../object_changes.ts';
import { checkWritePreconditions } from './preconditions.ts';
import { encryptionField, sealContent } from '../content/protection.ts';
import type { ContentRow } from '../rows/content_row.ts';
import { encodeVersion, type VersionRow } from '../rows/version_row.ts';
import { readTarget, type Target, type TargetName, existingObject } from '../versions/targets.ts';
import { WriteQueues } from './write_queues.ts';
import { checkNotBlocked } from '../content/blocked_encryption.ts';

/** Returns the owner and the ACL of a new object. */
export function ownershipOf(
  request: { readonly owner: Owner; readonly ownership?: DecideOwnership },
  bucket: Bucket,
): ObjectOwnership {
  return request.ownership?.(bucket) ?? { owner: request.owner };
}

/** Stored content that is to become an object without parts. */
interface ContentToName extends TargetName {
  readonly owner: Owner;
  readonly ownership?: DecideOwnership;
  readonly metadata: ObjectMetadata;
  readonly preconditions?: Preconditions;
  readonly tags?: Tags;
  readonly lock?: ObjectLock;
  readonly foreign?: ForeignVersion;
  readonly keepsHistory?: boolean;
  readonly signal?: AbortSignal;
  readonly renewCaller?: () => Promise<boolean>;
  readonly content: IngestedContent;
  readonly checksum?: Checksum;
  readonly storageClass: string;
  readonly origin?: RequestOrigin;
  readonly event: ObjectEvent;
  /** Rows of the bucket and the object as read before the upload. They save a read if nothing has changed since. */
  readonly target: Target;
}

/** Fields of the content row that say where and how the bytes are stored. */
type Place = Pick<ContentRow, 'locator' | 'sealed' | 'sse'>;

interface Committed {
  readonly place: Place;
  readonly written: ObjectWritten;
}

/** For each engine, the writes that wait because others write the same key. */
const queuesOf = new WeakMap<EngineContext, WriteQueues<ContentToName, Committed>>();

/**
 * Writes the metadata that references the content. If this fails, the content is removed, unless the batch may still be
 * applied.
 */
export async function commitContent(context: EngineContext, request: ContentToName): Promise<ObjectWritten> {
  const { content } = request;
  try {
    request.signal?.throwIfAborted();
    const { written, place } = await commitAloneOrQueued(context, request);
    // Cache the row, because new objects are often read soon.
    context.contents.setWritten(content.contentId, {
      sizeBytes: content.sizeBytes,
      ...place,
      metadata: request.metadata,
      ...given({ checksum: request.checksum }),
    });
    context.wakeGarbage();
    return written;
  } catch (error) {
    if (!(error instanceof CommitUnknownError)) await discard(context, content);
    throw error;
  }
}

/** Writers of one key would keep overtaking each other. So after a conflict they queue up and share batches. */
async function commitAloneOrQueued(context: EngineContext, request: ContentToName): Promise<Committed> {
  const renewed = (await request.renewCaller?.()) ?? false;
  let queues = queuesOf.get(context);
  if (queues === undefined) {
    queues = new WriteQueues(context, (group) =>
      commit(context, (round) => proposeGroup(context, group, round + 1)),
    );
    queuesOf.set(context, queues);
  }
  const name = `${request.bucket}/${request.key}`;
  // A conditional write needs no queue, because a conflict usually ends it. A foreign version depends on more than
  // the head, which is all that the writes of a shared batch know of each other.
  const mayQueue = request.preconditions === undefined && request.foreign === undefined;
  if (mayQueue && queues.has(name)) return queues.add(name, request);
  const alone = await commit<Committed | undefined>(context, async (round) => {
    if (mayQueue && round > 0) return { conditions: [], operations: [], result: undefined };
    const target = round === 0 && !renewed ? request.target : await readTarget(context, request);
    const write = await propose(context, { ...request, target }, round);
    return { ...write, conditions: [...write.conditions, ...write.keyConditions] };
  });
  return alone ?? queues.add(name, request);
}

/** Returns one batch that has the effect of the first writes of the group, one after the other. */
async function proposeGroup(
  context: EngineContext,
  [first, ...others]: readonly [ContentToName, ...ContentToName[]],
  round: number,
): Promise<Proposal<Committed[]>> {
  first.signal?.throwIfAborted();
  const target = await readTarget(context, first);
  const { key, currentKey, markerKey, bucket } = target;
  let last = await propose(context, { ...first, target }, round);
  // Only the first write depends on stored versions. Each other one replaces what this batch itself writes.
  const { conditions, keyConditions } = last;
  const writes = [last];
  for (const request of others) {
    request.signal?.throwIfAborted();
    request.authorize(bucket.row, existingObject(key, last.head));
    const current = { key: currentKey, row: last.head, bytes: encodeVersion(last.head) };
    last = await propose(context, { ...request, target: { key, currentKey, markerKey, bucket, current } }, 0);
    // Quotas check each change against the usage before the batch.
    const grows = last.changes.some(
      (change) => 'growth' in change && (change.growth.bytes > 0 || change.growth.versions > 0),
    );
    if (grows && bucket.row.settings.has('quota')) break;
    // Only the first write has read its master key's row again.
    if (!isDeepStrictEqual(last.keyConditions, keyConditions)) break;
    writes.push(last);
  }
  return {
    conditions: [...conditions, ...keyConditions],
    contentConditions: writes.flatMap((write) => write.contentConditions),
    operations: writes.flatMap((write) => write.operations),
    changes: writes.flatMap((write) => write.changes),
    result: writes.map((write) => write.result),
  };
}

interface ProposedWrite extends Required<Omit<Proposal<Committed>, 'freesSpace'>> {
  /** Conditions on the master key. `conditions` has those on the bucket and the versions. */
  readonly keyConditions: readonly Condition[];
  readonly head: VersionRow;
}

async function propose(
  context: EngineContext,
  request: ContentToName,
  round: number,
): Promise<ProposedWrite> {
  const { content, target } = request;
  // The block may have been set while the content arrived.
  checkNotBlocked(target.bucket.row, content.sse, request.foreign);
  checkWritePreconditions(request.preconditions, target.current?.row);
  const etag = request.foreign?.etag ?? Buffer.from(content.md5).toString('hex');
  const { sealed, conditions: keyConditions } = await sealContent(context, content, round);
  const place: Place = {
    locator: content.written.locator,
    ...given({ sealed, sse: content.sse }),
  };
  const { conditions, operations, row, head, growth } = await replaceCurrent(context, target, {
    contentId: content.contentId,
    sizeBytes: content.sizeBytes,
    etag,
    ...ownershipOf(request, target.bucket.row),
    metadata: request.metadata,
    storageClass: request.storageClass,
    place,
    tags: request.tags,
    lock: request.lock,
    foreign: request.foreign,
    keepsHistory: request.keepsHistory,
    ...given({ checksum: request.checksum }),
  });
  return {
    conditions,
    keyConditions,
    head,
    contentConditions: content.written.conditions,
    operations: [...operations, ...content.written.operations],
    changes: [
      {
        event: request.event,
        bucket: target.bucket.row,
        key: request.key,
        made: { sizeBytes: content.sizeBytes, etag, metadata: request.metadata },
        atMs: row.mtimeMs,
        ...shownVersionId(row),
        growth,
        ...(head.versionId === row.versionId ? {} : { isUnlisted: true }),
        ...given({ origin: request.origin, foreign: request.foreign?.kind }),
        ...(request.foreign?.original === undefined ? {} : { isFromSite: true }),
      },
    ],
    result: {
      place,
      written: {
        etag,
        lastModifiedMs: row.mtimeMs,
        ...shownVersionId(row),
        sizeBytes: content.sizeBytes,
        ...expirationField(context, target.bucket.row, { key: request.key, row }),
        ...encryptionField(content.sse),
        ...given({ checksum: request.checksum }),
      },
    },
  };
}
