/** The headers of reads and writes of objects, as a client sees them. */
import type { IncomingHttpHeaders } from 'node:http';
import type { RemoteHead, RemoteHeaders, RemoteRead, RemoteWrite } from '../../backend/remotes/remote.ts';
import { LOCAL_READ_HEADER } from '../../backend/replication/protocol.ts';
import { given } from '../../base/given.ts';
import { RequestHeaders } from '../http/headers.ts';
import { metadataOf, writeMetadata } from '../request/metadata.ts';
import { lockHeaders, writeLock } from '../request/object_lock.ts';
import { RequestError } from './errors.ts';
import { unquoted } from './listing.ts';

export function plainHeaders(headers: IncomingHttpHeaders): RemoteHeaders {
  // It is the only header that node:http returns as a list.
  const { 'set-cookie': _cookies, ...others } = headers;
  return others as RemoteHeaders;
}

export function headersOfRead({ range, ifMatch, versionId, headers }: RemoteRead): RemoteHeaders {
  return {
    // Otherwise a sender could take its own version, read back through the destination, for the copy.
    [LOCAL_READ_HEADER]: '1',
    ...given({
      range: range === undefined ? undefined : `bytes=${rangeText(range)}`,
      // SeaweedFS would compare it with the current version. `readHead` checks the ETag in any case.
      'if-match': ifMatch === undefined || versionId !== undefined ? undefined : `"${ifMatch}"`,
    }),
    ...headers,
  };
}

export function headersOfWrite(request: RemoteWrite): RemoteHeaders {
  const { metadata, tags, lock, storageClass } = request;
  const headers: Record<string, string> = {};
  if (metadata !== undefined) writeMetadata(metadata, headers);
  writeLock(lock, headers);
  if (tags !== undefined && tags.size > 0)
    headers['x-amz-tagging'] = [...tags].map((tag) => tag.map(encodeURIComponent).join('=')).join('&');
  if (storageClass !== undefined) headers['x-amz-storage-class'] = storageClass;
  return { ...headers, ...request.headers };
}

/**
 * Parses the answer to a GET or HEAD.
 * @throws Error if it describes other bytes than those that were asked for
 */
export function readHead(headers: RemoteHeaders, request: RemoteRead): RemoteHead {
  const { range, ifMatch } = request;
  const etag = unquoted(headers['etag'] ?? '');
  if (ifMatch !== undefined && etag !== ifMatch) {
    const message = `${JSON.stringify(request.key)} has the ETag ${etag}, not ${ifMatch}`;
    throw new RequestError(message, { code: 'PreconditionFailed', isTransient: false, status: 412 });
  }
  const versionId = headers['x-amz-version-id'];
  if (versionId !== undefined && ![undefined, 'null', versionId].includes(request.versionId))
    throw new Error(`it is about another version, ${versionId}`);
  const sizeBytes = countOf(headers['content-length']);
  if (sizeBytes === undefined) throw new Error('it has no Content-Length');
  if (range !== undefined) {
    const shown = headers['content-range'] ?? `bytes 0-${sizeBytes - 1}/${sizeBytes}`;
    if (sizeBytes !== range.lengthBytes || !shown.startsWith(`bytes ${rangeText(range)}/`))
      throw new Error(`it has ${shown}, not bytes ${rangeText(range)}`);
  }
  const parsed = new RequestHeaders(new Map(Object.entries(headers).map(([name, value]) => [name, [value]])));
  return {
    etag,
    sizeBytes,
    metadata: metadataOf(parsed),
    headers,
    ...given({
      versionId,
      partsCount: countOf(headers['x-amz-mp-parts-count']),
      tagCount: countOf(headers['x-amz-tagging-count']),
      lock: lockHeaders(parsed),
    }),
  };
}

function rangeText({ offset, lengthBytes }: NonNullable<RemoteRead['range']>): string {
  return `${offset}-${offset + lengthBytes - 1}`;
}

function countOf(text: string | undefined): number | undefined {
  return text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}
