import type { ObjectMetadata, SystemMetadata } from '../../backend/backend.ts';
import { isOtherSite } from '../access/paired_sites.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import type { RequestHeaders } from '../http/headers.ts';
import { decodeHeaderText, headerValue, isHeaderName, rfc2047Decode, rfc2047Encode } from './header_text.ts';

/** Limit for the names and values of user metadata together, in bytes of UTF-8. */
const maxUserMetadataBytes = 2048;
const userPrefix = 'x-amz-meta-';

const redirectHeader = 'x-amz-website-redirect-location';

/** Request headers and the metadata fields that store them. */
const systemHeaders: readonly (readonly [header: string, field: keyof SystemMetadata])[] = [
  ['content-type', 'contentType'],
  ['cache-control', 'cacheControl'],
  ['content-disposition', 'contentDisposition'],
  ['content-encoding', 'contentEncoding'],
  ['content-language', 'contentLanguage'],
  ['expires', 'expires'],
  [redirectHeader, 'websiteRedirectLocation'],
];

/**
 * Reads an object's metadata from the request's headers.
 * @throws S3Error MetadataTooLarge, InvalidRedirectLocation
 */
export function readMetadata(headers: RequestHeaders): ObjectMetadata {
  const metadata = metadataOf(headers);
  const { websiteRedirectLocation } = metadata.system;
  if (websiteRedirectLocation !== undefined) checkRedirect(websiteRedirectLocation);
  let sizeBytes = 0;
  for (const [name, value] of Object.entries(metadata.user))
    sizeBytes += Buffer.byteLength(name) + Buffer.byteLength(value);
  if (sizeBytes > maxUserMetadataBytes) {
    throw new S3Error('MetadataTooLarge', '', {
      Size: String(sizeBytes),
      MaxSizeAllowed: String(maxUserMetadataBytes),
    });
  }
  return metadata;
}

/** Like `readMetadata`, but takes all that the other site has, which a migration may have brought there. */
export function newMetadata({ caller, headers }: Pick<Call, 'caller' | 'headers'>): ObjectMetadata {
  return isOtherSite(caller) ? metadataOf(headers) : readMetadata(headers);
}

/** Returns the metadata in headers without checking it, because other stores have other limits. */
export function metadataOf(headers: RequestHeaders): ObjectMetadata {
  const system: Record<string, string> = {};
  for (const [header, field] of systemHeaders) {
    const value = headers.get(header);
    if (value === undefined) continue;
    const text = header === 'content-encoding' ? withoutAwsChunked(value) : decodeHeaderText(value);
    if (text !== '') system[field] = text;
  }
  const user: Record<string, string> = {};
  for (const name of headers.map.keys()) {
    if (!name.startsWith(userPrefix)) continue;
    user[name.slice(userPrefix.length)] = rfc2047Decode(decodeHeaderText(headers.get(name) ?? ''));
  }
  return { system, user };
}

/**
 * Reads where a website redirects to instead of showing the object.
 * @throws S3Error InvalidRedirectLocation
 */
export function readRedirect(headers: RequestHeaders): string | undefined {
  const value = headers.get(redirectHeader);
  if (value === undefined) return undefined;
  const text = decodeHeaderText(value);
  checkRedirect(text);
  return text;
}

function checkRedirect(text: string): void {
  if (!/^(?:\/|https?:\/\/)/i.test(text)) throw new S3Error('InvalidRedirectLocation');
}

/** Removes `aws-chunked`, which describes only the transfer. Other encodings in the list describe the object. */
function withoutAwsChunked(contentEncoding: string): string {
  if (!/aws-chunked/i.test(contentEncoding)) return contentEncoding;
  return contentEncoding
    .split(',')
    .map((token) => token.trim())
    .filter((token) => token !== '' && token.toLowerCase() !== 'aws-chunked')
    .join(', ');
}

/**
 * Adds the response headers for an object's metadata. As in S3, `x-amz-missing-meta` is the number of entries whose names
 * can't be headers. Older versions stored such names from forms.
 */
export function writeMetadata(metadata: ObjectMetadata, headers: Record<string, string>): void {
  for (const [header, field] of systemHeaders) {
    const value = metadata.system[field];
    if (value !== undefined) headers[header] = headerValue(value);
  }
  headers['content-type'] ??= defaultContentType;
  let missing = 0;
  for (const [name, value] of Object.entries(metadata.user)) {
    if (isHeaderName(userPrefix + name)) headers[userPrefix + name] = rfc2047Encode(value);
    else missing += 1;
  }
  if (missing > 0) headers['x-amz-missing-meta'] = String(missing);
}

/** S3's content type for objects whose type is unknown. */
export const defaultContentType = 'binary/octet-stream';
