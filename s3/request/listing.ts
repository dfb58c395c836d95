import { ownText } from '../../base/files/text_file.ts';
import { invalidArgument, refusedArgument } from '../errors.ts';
import type { Owner, ObjectSummary } from '../../backend/backend.ts';
import type { Query } from '../http/query.ts';
import { encodeForListing } from '../http/percent.ts';
import { escapeXml } from '../../base/text/escape_xml.ts';
import { element, isoTime, parent } from '../xml/write.ts';
import { optional } from './parameters.ts';

/** How a listing encodes names. */
export interface NameEncoding {
  /** `url`, or undefined if the client didn't ask for an encoding. */
  readonly type: 'url' | undefined;
  /** Returns an element that holds a key, a prefix or a delimiter. */
  readonly name: (element: string, value: string | undefined) => string;
}

/**
 * Reads the `encoding-type` parameter.
 * @throws S3Error InvalidArgument for any value but `url`.
 */
export function nameEncoding(query: Query): NameEncoding {
  const type = optional(query, 'encoding-type');
  if (type === undefined) return { type: undefined, name: element };
  if (type.toLowerCase() !== 'url') {
    throw invalidArgument('encoding-type', type, 'Invalid Encoding Method specified in Request');
  }
  return {
    type: 'url',
    name: (name, value) => element(name, value === undefined ? undefined : encodeForListing(value)),
  };
}

/**
 * Refuses a position that belongs to the other version of ListObjects. If it were ignored, a client would get the first
 * page again and again.
 * @throws S3Error InvalidArgument
 */
export function refusePosition(query: Query, name: string, message: string): void {
  if (query.has(name)) throw refusedArgument(name, message);
}

export function ownerElement(name: 'Owner' | 'Initiator', owner: Owner): string {
  return parent(name, element('ID', owner.id), element('DisplayName', owner.displayName));
}

export function commonPrefixes(prefixes: readonly string[], encoding: NameEncoding): string {
  return prefixes.map((prefix) => parent('CommonPrefixes', encoding.name('Prefix', prefix))).join('');
}

/** Imported versions show the time that their source listed, which in MinIO has milliseconds. */
export function lastModifiedElement({ lastModifiedMs, isImported }: ObjectSummary): string {
  return element(
    'LastModified',
    isImported ? new Date(lastModifiedMs).toISOString() : isoTime(lastModifiedMs),
  );
}

export function contentsElement(
  object: ObjectSummary,
  options: { readonly encoding: NameEncoding; readonly withOwner: boolean; readonly metadata: string },
): string {
  const owner = options.withOwner ? ownerElement('Owner', object.owner) : '';
  return parent(
    'Contents',
    options.encoding.name('Key', object.key),
    summaryElements(object),
    owner,
    options.metadata,
  );
}

/** Returns the elements that `<Contents>` and `<Version>` share. */
export function summaryElements(summary: ObjectSummary): string {
  const { checksum } = summary;
  return (
    lastModifiedElement(summary) +
    // With its quotes, every ETag would take the slow path of `escapeXml`.
    `<ETag>&quot;${escapeXml(summary.etag)}&quot;</ETag>` +
    (checksum === undefined
      ? ''
      : element('ChecksumAlgorithm', checksum.algorithm) + element('ChecksumType', checksum.type)) +
    element('Size', summary.sizeBytes) +
    element('StorageClass', summary.storageClass)
  );
}

const tokenVersion = '1';

/** Encodes the position where the next page begins, so that clients don't mistake it for a key. */
export function continuationToken(startAfter: string): string {
  return Buffer.from(tokenVersion + startAfter, 'utf8').toString('base64url');
}

/**
 * Decodes a token of `continuationToken`.
 * @throws S3Error InvalidArgument for any other text.
 */
export function readContinuationToken(token: string): string {
  const bytes = Buffer.from(token, 'base64url');
  const text = ownText(bytes);
  if (!text.startsWith(tokenVersion) || continuationToken(text.slice(1)) !== token) {
    throw refusedArgument('continuation-token', 'The continuation token provided is incorrect');
  }
  return text.slice(1);
}
