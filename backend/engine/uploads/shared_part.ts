/** Parts that are copied without writing bytes. */
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { toHex } from '../../../s3db/key_bytes.ts';
import type { ChecksumAlgorithm, CompleteUploadRequest } from '../../backend.ts';
import { openContent } from '../content/content_stream.ts';
import type { ByteRange } from '../content/ranges.ts';
import { piecesOf, requireContent } from '../content/sharing.ts';
import type { EngineContext } from '../context.ts';
import type { FoundObject } from '../objects/get_object.ts';
import type { PartOfContent } from '../rows/content_row.ts';
import type { UploadRow } from '../rows/upload_rows.ts';
import type { ChosenPart } from './composite_checksum.ts';

const readsAtOnce = 4;

type KnownPiece = PartOfContent & Required<Pick<PartOfContent, 'md5' | 'checksum'>>;

/** Returns the piece of the source that is exactly this range, if its ETag and a checksum for the upload are known. */
export function pieceAt(
  { content, version }: FoundObject,
  { range, upload }: { readonly range: ByteRange | undefined; readonly upload: UploadRow },
): { readonly piece: KnownPiece; readonly algorithm: ChecksumAlgorithm } | undefined {
  const { start, end } = range ?? { start: 0, end: version.sizeBytes - 1 };
  const algorithm = content.row.checksum?.algorithm;
  if (algorithm === undefined || (upload.checksumChosen && algorithm !== upload.checksum.algorithm))
    return undefined;
  let offset = 0;
  const piece = piecesOf(content).find(({ sizeBytes }) => (offset += sizeBytes) > start);
  if (piece === undefined || offset - piece.sizeBytes !== start || offset !== end + 1) return undefined;
  const isOnePiece = piece.sizeBytes === version.sizeBytes && /^[\da-f]{32}$/.test(version.etag);
  const md5 = piece.md5 ?? (isOnePiece ? Buffer.from(version.etag, 'hex') : undefined);
  const { checksum } = piece;
  return md5 && checksum && { piece: { ...piece, md5, checksum }, algorithm };
}

/**
 * Gives all parts checksums of one algorithm, and returns the upload with it. If the client has chosen none, a shared part
 * has that of its source. The object takes it if all parts have it. Otherwise these parts are read.
 * @param computed results of earlier attempts of the same request, by content ID
 */
export async function withOneAlgorithm(
  context: EngineContext,
  object: {
    readonly request: CompleteUploadRequest;
    readonly upload: UploadRow;
    readonly parts: readonly ChosenPart[];
  },
  computed: Map<string, Uint8Array>,
): Promise<{ readonly upload: UploadRow; readonly parts: readonly ChosenPart[] }> {
  const { request, upload, parts } = object;
  const algorithms = new Set(parts.map(({ row }) => row.algorithm));
  const [algorithm] = algorithms;
  if (algorithms.size === 1 && algorithm === undefined) return object;
  if (
    algorithms.size === 1 &&
    algorithm !== undefined &&
    (request.checksum ?? request.checksumType) === undefined
  ) {
    const type = algorithm.startsWith('CRC') ? 'FULL_OBJECT' : 'COMPOSITE';
    return { upload: { ...upload, checksum: { algorithm, type } }, parts };
  }
  return {
    upload,
    parts: await mapConcurrently(parts, readsAtOnce, async (part) => {
      const { contentId, algorithm: other } = part.row;
      if (other === undefined) return part;
      const checksum =
        computed.get(toHex(contentId)) ??
        (await checksumOf(context, {
          contentId,
          algorithm: upload.checksum.algorithm,
          signal: request.signal,
        }));
      computed.set(toHex(contentId), checksum);
      return { ...part, row: { ...part.row, checksum } };
    }),
  };
}

async function checksumOf(
  context: EngineContext,
  part: {
    readonly contentId: Uint8Array;
    readonly algorithm: ChecksumAlgorithm;
    readonly signal: AbortSignal | undefined;
  },
): Promise<Uint8Array> {
  const content = await requireContent(context, part.contentId);
  const range = { start: 0, end: content.row.sizeBytes - 1 };
  const summer = context.checksums.create(part.algorithm);
  for await (const chunk of await openContent(context, content, { range, signal: part.signal }))
    summer.update(chunk);
  return summer.digest();
}
