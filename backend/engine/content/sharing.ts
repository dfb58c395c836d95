/**
 * Gives a new version the bytes of another one. The version gets a content row of its own, which lists the same pieces and
 * has a reference to the content that owns them. docs/internals/undo.md has the rules.
 */
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { given } from '../../../base/given.ts';
import type { Condition, Operation } from '../../../s3db/database.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import { ContentMissingError } from '../../data_store.ts';
import type { EngineContext } from '../context.ts';
import { contentIdOf, mintId } from '../ids.ts';
import { rowUnchanged } from '../read_bucket.ts';
import type { BucketRow } from '../rows/bucket_row.ts';
import type { ContentRow, PartOfContent } from '../rows/content_row.ts';
import { references, type ObjectName } from '../rows/reference_rows.ts';
import { versionKey } from '../rows/row_keys.ts';
import { tieredVersions } from '../rows/tier_rows.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { readRow } from '../versions/targets.ts';
import { contentOf, type OpenedContent } from './find_content.ts';
import { enterTier } from './tier_ledger.ts';

const rowsAtOnce = 32;

/** A content row that isn't stored yet. The batch must also require that the source's version or entry is unchanged. */
export interface Share extends OpenedContent {
  /** The rows that have the bytes. */
  readonly pieces: readonly ContentRow[];
  /** Whether new content of this storage class would be stored in the same way. */
  readonly isStoredAlike: boolean;
  readonly conditions: readonly Condition[];
  /** Returns the batch's operations, except for that of the content row itself. */
  readonly operations: (versionId: string) => Operation[];
}

interface ShareRequest {
  readonly source: OpenedContent;
  /** The only piece to share. Default: all of the source. */
  readonly piece?: PartOfContent;
  readonly from: ObjectName;
  readonly to: ObjectName;
  readonly storageClass: string;
  readonly round: number;
}

/** Returns whether the bucket's versions may have shared content. */
export function canShare({ protection }: EngineContext, bucket: BucketRow): boolean {
  return bucket.undo !== undefined && !protection.plainBuckets.has(bucket.name);
}

/** @throws ContentMissingError */
export async function shareContent(context: EngineContext, request: ShareRequest): Promise<Share> {
  const { source, piece, from, to, storageClass, round } = request;
  const { state, data } = context;
  const { sharedFrom: root, tier, checksum, sse, metadata, sizeBytes } = source.row;
  const parts = (piece === undefined ? piecesOf(source) : [piece]).map(({ holderId: _, ...part }) => part);
  const sharedFrom = piece?.contentId ?? root ?? source.contentId;
  const isWhole = source.row.isWhole ?? (source.row.parts === undefined || undefined);
  const row: ContentRow =
    piece === undefined
      ? { sizeBytes, parts, sharedFrom, ...given({ isWhole, tier, checksum, sse, metadata }) }
      : { sizeBytes: piece.sizeBytes, parts, sharedFrom };
  const [pieces, earlier, inTier] = await Promise.all([
    mapConcurrently(parts, rowsAtOnce, async (part) => (await requireContent(context, part.contentId)).row),
    root && references.at(root, source.contentId).read(state),
    tier === undefined ? undefined : tieredVersions(tier).at(source.contentId).read(state),
  ]);
  const locators = pieces.flatMap(({ locator }) => locator ?? []);
  const adopted = await data.adopt?.(locators, { storageClass, isRetry: round > 0 });
  const contentId = contentIdOf(to.bucket, to.key, mintId(context));
  const holder = { bucket: to.bucket, key: to.key };
  const origin = earlier?.origin ?? { bucket: from.bucket, key: from.key };
  const localClass = inTier?.localClass ?? 'STANDARD';
  return {
    contentId,
    row,
    pieces,
    isStoredAlike: locators.length === pieces.length && adopted?.isStoredAlike !== false,
    conditions: adopted?.conditions ?? [],
    operations: (versionId) => [
      references.at(sharedFrom, contentId).put({ holder, origin }),
      ...(adopted?.operations ?? []),
      ...(tier === undefined
        ? []
        : enterTier(context, { tier, contentId }, { ...holder, versionId, sizeBytes, localClass })),
    ],
  };
}

/** Returns the pieces that have the bytes. Content without parts is its own piece. */
export function piecesOf({ contentId, row }: OpenedContent): readonly PartOfContent[] {
  const checksum = row.checksum && Buffer.from(row.checksum.value, 'base64');
  return row.parts ?? [{ contentId, sizeBytes: row.sizeBytes, partNumber: 1, ...given({ checksum }) }];
}

/** Returns the condition that a version keeps its content. Undefined if it has lost it since it was read. */
export async function stillOwns(
  context: EngineContext,
  { bucket, key }: ObjectName,
  version: VersionRow,
): Promise<Condition | undefined> {
  const now = await readRow(context, { table: 'versions', key: versionKey(bucket, { ...version, key }) });
  return now !== undefined && bytesEqual(now.row.contentId, version.contentId)
    ? rowUnchanged('versions', now.key, now)
    : undefined;
}

/** @throws ContentMissingError */
export async function requireContent(context: EngineContext, contentId: Uint8Array): Promise<OpenedContent> {
  const content = await contentOf(context, contentId);
  if (content !== undefined) return content;
  throw new ContentMissingError(`the row of content ${Buffer.from(contentId).toString('hex')} is missing`);
}
