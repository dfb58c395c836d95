import { given } from '../../../base/given.ts';
import type {
  Bucket,
  Checksum,
  DecideOwnership,
  ObjectLock,
  ObjectMetadata,
  ObjectOwnership,
  ObjectWritten,
  Owner,
  Preconditions,
  PutObjectRequest,
  RequestOrigin,
  Tags,
} from '../../backend.ts';
import { commit, CommitUnknownError } from '../commit.ts';
import type { EngineContext } from '../context.ts';
import { replaceCurrent, shownVersionId } from '../versions/current_version.ts';
import { expirationField } from './expiration.ts';
import { contentIdOf, mintId } from '../ids.ts';
import { discard, ingest, type IngestedContent } from '../content/ingest.ts';
import type { ObjectEvent } from '../../object_changes.ts';
import { checkKey } from '../object_keys.ts';
import { checkLockAsked } from '../versions/object_lock.ts';
import { checkWritePreconditions } from './preconditions.ts';
import { encryptionField, protectionOf, sealContent } from '../content/protection.ts';
import type { ContentRow } from '../rows/rows.ts';
import { storageClassOf } from './storage_classes.ts';
import { readTarget, type Target, type TargetName } from '../versions/targets.ts';

const defaultAlgorithm = 'CRC64NVME';

/** Stores the content first. Then a single batch writes the metadata that references it. */
export async function putObject(context: EngineContext, request: PutObjectRequest): Promise<ObjectWritten> {
  checkKey(request.key);
  const storageClass = storageClassOf(context, request);
  const target = await readTarget(context, request);
  checkWritePreconditions(request.preconditions, target.current?.row);
  // Refuse what the bucket doesn't allow before the client sends the body.
  ownershipOf(request, target.bucket.row);
  checkLockAsked(context, request.lock, target.bucket.row);
  const algorithm = request.body.checksum?.algorithm ?? defaultAlgorithm;
  const content = await ingest(context, {
    contentId: contentIdOf(request.bucket, request.key, mintId(context)),
    body: request.body,
    algorithms: [algorithm],
    storageClass,
    protection: await protectionOf(context, {
      asked: request.encryption,
      bucket: target.bucket.row,
      metadata: request.metadata,
    }),
    signal: request.signal,
  });
  const raw = content.checksums.get(algorithm);
  return commitContent(context, {
    ...request,
    event: 'ObjectCreated:Put',
    storageClass,
    target,
    content,
    ...(raw === undefined
      ? {}
      : { checksum: { algorithm, type: 'FULL_OBJECT', value: Buffer.from(raw).toString('base64') } }),
  });
}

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

/**
 * Writes the metadata that references the content. If this fails, the content is removed, unless the batch may still be
 * applied.
 */
export async function commitContent(context: EngineContext, request: ContentToName): Promise<ObjectWritten> {
  const { content } = request;
  try {
    request.signal?.throwIfAborted();
    const renewed = (await request.renewCaller?.()) ?? false;
    const { written, place } = await commit(context, async (round) => {
      const target = round === 0 && !renewed ? request.target : await readTarget(context, request);
      checkWritePreconditions(request.preconditions, target.current?.row);
      const etag = Buffer.from(content.md5).toString('hex');
      const { sealed, conditions: keyConditions } = await sealContent(context, content, round);
      const place: Place = {
        locator: content.written.locator,
        ...given({ sealed, sse: content.sse }),
      };
      const { conditions, operations, row, growth } = await replaceCurrent(context, target, {
        contentId: content.contentId,
        sizeBytes: content.sizeBytes,
        etag,
        ...ownershipOf(request, target.bucket.row),
        metadata: request.metadata,
        storageClass: request.storageClass,
        place,
        tags: request.tags,
        lock: request.lock,
        ...given({ checksum: request.checksum }),
      });
      return {
        conditions: [...conditions, ...keyConditions],
        contentConditions: content.written.conditions,
        operations: [...operations, ...content.written.operations],
        changes: [
          {
            event: request.event,
            bucket: target.bucket.row,
            key: request.key,
            made: { sizeBytes: content.sizeBytes, etag },
            atMs: row.mtimeMs,
            ...shownVersionId(row),
            growth,
            ...given({ origin: request.origin }),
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
    });
    // Cache the row, because new objects are often read soon.
    context.contents.set(content.contentId, {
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
