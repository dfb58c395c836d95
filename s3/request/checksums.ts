import type { Checksum, ChecksumAlgorithm, ChecksumType } from '../../backend/backend.ts';
import { CHECKSUM_BYTES, checksumAlgorithms } from '../../backend/content/checksums/checksums.ts';
import { S3Error } from '../errors.ts';
import type { RequestHeaders } from '../http/headers.ts';
import { element } from '../xml/write.ts';

/** Returns the algorithm's header name, such as `x-amz-checksum-crc32`. */
export function checksumHeader(algorithm: ChecksumAlgorithm): string {
  return `x-amz-checksum-${algorithm.toLowerCase()}`;
}

const algorithmOfHeader: ReadonlyMap<string, ChecksumAlgorithm> = new Map(
  checksumAlgorithms.map((algorithm) => [checksumHeader(algorithm), algorithm]),
);

/** Headers whose names begin like those of checksums. */
const otherHeaders: ReadonlySet<string> = new Set(
  ['algorithm', 'mode', 'type'].map((name) => `x-amz-checksum-${name}`),
);

/** Refuses a checksum that isn't supported: if it were ignored, the object would be stored unverified. */
function refuseUnsupported(header: string): void {
  if (!header.startsWith('x-amz-checksum-') || otherHeaders.has(header) || algorithmOfHeader.has(header))
    return;
  throw unsupported();
}

/** The checksum that a request declares for its body. */
interface DeclaredChecksum {
  readonly algorithm: ChecksumAlgorithm;
  /** Checksum in base64; undefined if it follows in the trailer. */
  readonly value?: string;
}

/**
 * Finds the checksum of a request's body, either in a header or announced by `x-amz-trailer`.
 * @throws S3Error InvalidRequest if there are several, if one is malformed, or if `x-amz-sdk-checksum-algorithm` names
 *   another algorithm.
 */
export function declaredChecksum(headers: RequestHeaders): DeclaredChecksum | undefined {
  const found: DeclaredChecksum[] = [];
  for (const name of headers.map.keys()) refuseUnsupported(name);
  for (const [name, algorithm] of algorithmOfHeader) {
    const value = headers.get(name);
    if (value === undefined) {
      if (headers.has(name)) throw invalidValue(name);
      continue;
    }
    found.push({ algorithm, value: checkedChecksum(algorithm, value) });
  }
  for (const trailer of (headers.get('x-amz-trailer') ?? '').split(',')) {
    const name = trailer.trim().toLowerCase();
    refuseUnsupported(name);
    const algorithm = algorithmOfHeader.get(name);
    if (algorithm !== undefined) found.push({ algorithm });
  }
  if (found.length > 1) {
    throw new S3Error(
      'InvalidRequest',
      'Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.',
    );
  }
  const [declared] = found;
  const named = headers.get('x-amz-sdk-checksum-algorithm');
  if (named !== undefined) {
    const algorithm = parseAlgorithm(named);
    if (declared === undefined) {
      throw new S3Error(
        'InvalidRequest',
        'x-amz-sdk-checksum-algorithm specified, but no corresponding x-amz-checksum-* or x-amz-trailer headers were ' +
          'found.',
      );
    }
    if (declared.algorithm !== algorithm) {
      throw new S3Error('InvalidRequest', 'Value for x-amz-sdk-checksum-algorithm header is invalid.');
    }
  }
  return declared;
}

/**
 * Parses the name of a checksum algorithm.
 * @throws S3Error InvalidRequest if it is not supported.
 */
export function parseAlgorithm(text: string): ChecksumAlgorithm {
  const upper = text.toUpperCase();
  const algorithm = checksumAlgorithms.find((name) => name === upper);
  if (algorithm !== undefined) return algorithm;
  throw unsupported();
}

function unsupported(): S3Error {
  return new S3Error(
    'InvalidRequest',
    'Checksum algorithm provided is unsupported. Please try again with any of the valid types: ' +
      `[${checksumAlgorithms.join(', ')}]`,
  );
}

/**
 * Parses `x-amz-checksum-type`, which may be absent.
 * @throws S3Error InvalidRequest if it is neither FULL_OBJECT nor COMPOSITE.
 */
export function parseChecksumType(text: string | undefined): ChecksumType | undefined {
  const upper = text?.toUpperCase();
  if (upper === undefined || upper === 'FULL_OBJECT' || upper === 'COMPOSITE') return upper;
  throw new S3Error('InvalidRequest', 'Value for x-amz-checksum-type header is invalid.');
}

/**
 * Returns the checksum if it is well-formed.
 * @throws S3Error InvalidRequest unless it is base64 of the algorithm's length.
 */
export function checkedChecksum(algorithm: ChecksumAlgorithm, value: string): string {
  if (!isBase64Of(value, CHECKSUM_BYTES[algorithm])) throw invalidValue(checksumHeader(algorithm));
  return value;
}

function invalidValue(header: string): S3Error {
  return new S3Error('InvalidRequest', `Value for ${header} header is invalid.`);
}

function isBase64Of(value: string, sizeBytes: number): boolean {
  const bytes = Buffer.from(value, 'base64');
  return bytes.length === sizeBytes && bytes.toString('base64') === value;
}

/**
 * Returns the 16 bytes of the `Content-MD5` header, or undefined if it is absent.
 * @throws S3Error InvalidDigest
 */
export function contentMd5(headers: RequestHeaders): Uint8Array | undefined {
  if (!headers.has('content-md5')) return undefined;
  const value = headers.get('content-md5') ?? '';
  if (!isBase64Of(value, 16)) throw new S3Error('InvalidDigest', '', { 'Content-MD5': value });
  return Buffer.from(value, 'base64');
}

/** Adds the response headers for a checksum. */
export function writeChecksum(checksum: Checksum | undefined, headers: Record<string, string>): void {
  if (checksum === undefined) return;
  headers[checksumHeader(checksum.algorithm)] = checksum.value;
  headers['x-amz-checksum-type'] = checksum.type;
}

/** Returns the XML elements for a checksum: `<ChecksumCRC32>` and, if `type` is set, `<ChecksumType>`. */
export function checksumElements(
  checksum: Checksum | undefined,
  options: { readonly type: boolean } = { type: true },
): string {
  if (checksum === undefined) return '';
  return (
    element(`Checksum${checksum.algorithm}`, checksum.value) +
    (options.type ? element('ChecksumType', checksum.type) : '')
  );
}
