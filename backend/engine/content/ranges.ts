import type { HeadObjectRequest, RangeRequest } from '../../backend.ts';
import { refuse } from '../context.ts';

/** First and last byte, both within the object. For an empty part, `end` is `start - 1`. */
export interface ByteRange {
  readonly start: number;
  readonly end: number;
}

interface Sizes {
  readonly sizeBytes: number;
  readonly parts?: readonly { readonly partNumber: number; readonly sizeBytes: number }[] | undefined;
}

/** Returns the part or range that a request asks for; undefined for the whole object. */
export function rangeOf(request: HeadObjectRequest, content: Sizes): ByteRange | undefined {
  if (request.partNumber !== undefined) return resolvePart(content, request.partNumber);
  return request.range === undefined ? undefined : resolveRange(request.range, content.sizeBytes);
}

/**
 * Returns the first and last byte that the client's range selects. Undefined for the last bytes of an empty object: RFC
 * 9110 section 14.1.2 calls that range satisfiable, and it is the whole object.
 * @throws BackendError InvalidRange when it selects no byte of the object
 */
function resolveRange(range: RangeRequest, sizeBytes: number): ByteRange | undefined {
  if ('suffix' in range) {
    if (range.suffix <= 0) refuseRange(sizeBytes);
    if (sizeBytes === 0) return undefined;
    return { start: Math.max(0, sizeBytes - range.suffix), end: sizeBytes - 1 };
  }
  if (range.start >= sizeBytes || range.start < 0 || (range.end !== undefined && range.end < range.start)) {
    refuseRange(sizeBytes);
  }
  return { start: range.start, end: Math.min(range.end ?? sizeBytes - 1, sizeBytes - 1) };
}

/** Returns the number of bytes in a range. */
export function rangeBytes(range: ByteRange): number {
  return range.end - range.start + 1;
}

/**
 * Returns the range of the part with this number.
 * @throws BackendError InvalidPartNumber when there is no such part
 */
function resolvePart(content: Sizes, partNumber: number): ByteRange {
  let start = 0;
  for (const part of content.parts ?? [{ partNumber: 1, sizeBytes: content.sizeBytes }]) {
    if (part.partNumber === partNumber) return { start, end: start + part.sizeBytes - 1 };
    start += part.sizeBytes;
  }
  return refuse('InvalidPartNumber', 'The requested partnumber is not satisfiable', {
    PartNumberRequested: String(partNumber),
    ActualPartCount: String(content.parts?.length ?? 1),
  });
}

function refuseRange(sizeBytes: number): never {
  return refuse('InvalidRange', 'The requested range is not satisfiable', {
    ActualObjectSize: String(sizeBytes),
  });
}
