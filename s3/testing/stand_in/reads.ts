/** GET and HEAD of objects. */
import type { Bucket, Version } from './bucket.ts';
import { lockHeaders } from './locks.ts';
import { empty, refuse, type Call, type Refusal, type StandInAnswer } from './wire.ts';
import { versionHeaders } from './writes.ts';

export function readObject(bucket: Bucket, call: Call): StandInAnswer {
  const version = bucket.find(call.key, call.query.get('versionId')) ?? formerFile(bucket, call);
  const { dialect } = bucket;
  const isHead = call.method === 'HEAD';
  const compared = bucket.has('matchesCurrentVersion')
    ? (bucket.find(call.key)?.etag ?? '')
    : version?.body && version.etag;
  if (compared !== undefined && (call.headers['if-match'] ?? compared) !== compared)
    return refuse(dialect.unmetCondition);
  if (version?.body === undefined) {
    const isShown = version !== undefined && !bucket.has('hidesMarkers');
    const marker = isShown ? { 'x-amz-version-id': version.versionId, 'x-amz-delete-marker': 'true' } : {};
    return refuse(absence(bucket, call, version), marker);
  }
  if (isHead && bucket.versioning === undefined && bucket.isDirectory(call.key))
    return refuse('404 NoSuchKey');
  if (!isHead && 'range' in call.headers && version.versionId === 'null' && bucket.isDirectory(call.key))
    return refuse('404 NoSuchKey', versionHeaders(bucket, version));
  const { body, etag, tags, partSizes = [body.length] } = version;
  const isPart = call.query.has('partNumber');
  const showsParts = isPart && (version.partSizes !== undefined || bucket.has('countsSinglePart'));
  if (call.headers['if-none-match'] === etag) return empty(304, { etag });
  const headers = {
    ...(dialect.defaultContentType !== undefined && { 'content-type': dialect.defaultContentType }),
    ...version.metadata,
    ...(!call.key.endsWith('/') && versionHeaders(bucket, version)),
    ...lockHeaders(bucket, version),
    etag,
    'last-modified': new Date(version.timeMs).toUTCString(),
    ...(tags.length > 0 && { 'x-amz-tagging-count': String(tags.length) }),
    ...(showsParts && { 'x-amz-mp-parts-count': String(partSizes.length) }),
  };
  const span = isPart ? (spanOfPart(call, partSizes) ?? dialect.absentPart) : spanOfRange(call, body.length);
  if (span === undefined || (isHead && bucket.has(isPart ? 'headIgnoresPart' : 'headIgnoresRange')))
    return { status: 200, headers, body };
  if (typeof span === 'string') return refuse(span);
  const range = `bytes ${span[0]}-${span[1] - 1}/${body.length}`;
  return { status: 206, headers: { ...headers, 'content-range': range }, body: body.subarray(...span) };
}

/** A HEAD of `a/` describes the file `a` that has become this directory. */
function formerFile(bucket: Bucket, { method, key }: Call): Version | undefined {
  const path = key.slice(0, -1);
  if (method !== 'HEAD' || !key.endsWith('/') || !bucket.isDirectory(path)) return undefined;
  return bucket.versions(path).find(({ versionId }) => versionId === 'null');
}

/** Returns the refusal of a call that finds nothing, or a delete marker. */
export function absence(bucket: Bucket, call: Call, marker: Version | undefined): Refusal {
  if (!call.query.has('versionId')) return '404 NoSuchKey';
  return marker === undefined || bucket.has('hidesMarkers')
    ? bucket.dialect.absentVersion
    : '405 MethodNotAllowed';
}

type Span = readonly [start: number, end: number];

function spanOfPart(call: Call, sizes: readonly number[]): Span | undefined {
  const index = Number(call.query.get('partNumber')) - 1;
  const size = sizes[index];
  if (size === undefined) return undefined;
  const start = sizes.slice(0, index).reduce((sum, each) => sum + each, 0);
  return [start, start + size];
}

function spanOfRange(call: Call, sizeBytes: number): Span | Refusal | undefined {
  const [, first, last] = /^bytes=(\d*)-(\d*)$/.exec(call.headers['range'] ?? '') ?? [];
  if (first === undefined) return undefined;
  const start = first === '' ? Math.max(0, sizeBytes - Number(last)) : Number(first);
  const end = first === '' || last === '' ? sizeBytes : Math.min(sizeBytes, Number(last) + 1);
  return start < end ? [start, end] : '416 InvalidRange';
}
