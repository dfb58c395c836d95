/** GET and HEAD of objects. */
import type { Bucket, Version } from './bucket.ts';
import { lockHeaders } from './locks.ts';
import { empty, refuse, type Call, type Refusal, type StandInAnswer } from './wire.ts';
import { versionHeaders } from './writes.ts';

export function readObject(bucket: Bucket, call: Call): StandInAnswer {
  const version = bucket.find(call.key, call.query.get('versionId'));
  if (version?.body === undefined) return refuseAbsent(bucket, call, version);
  const { body, etag, tags, partSizes } = version;
  if ((call.headers['if-match'] ?? etag) !== etag) return refuse('412 PreconditionFailed');
  if (call.headers['if-none-match'] === etag) return empty(304, { etag });
  const headers = {
    ...version.metadata,
    ...versionHeaders(bucket, version),
    ...lockHeaders(version),
    etag,
    'last-modified': new Date(version.timeMs).toUTCString(),
    ...(tags.length > 0 && { 'x-amz-tagging-count': String(tags.length) }),
    ...(partSizes && call.query.has('partNumber') && { 'x-amz-mp-parts-count': String(partSizes.length) }),
  };
  const span = call.query.has('partNumber') ? spanOfPart(call, partSizes ?? [body.length]) : spanOfRange(call, body.length);
  if (span === undefined) return { status: 200, headers, body };
  if (typeof span === 'string') return refuse(span);
  const range = `bytes ${span[0]}-${span[1] - 1}/${body.length}`;
  return { status: 206, headers: { ...headers, 'content-range': range }, body: body.subarray(...span) };
}

export function refuseAbsent(bucket: Bucket, call: Call, marker: Version | undefined): StandInAnswer {
  const headers = marker && versionHeaders(bucket, marker);
  if (!call.query.has('versionId')) return refuse('404 NoSuchKey', headers);
  return refuse(marker === undefined ? '404 NoSuchVersion' : '405 MethodNotAllowed', headers);
}

/** Undefined stands for the whole object. */
type Span = readonly [start: number, end: number] | undefined;

function spanOfPart(call: Call, sizes: readonly number[]): Span | Refusal {
  const index = Number(call.query.get('partNumber')) - 1;
  const size = sizes[index];
  if (size === undefined) return '416 InvalidPartNumber';
  const start = sizes.slice(0, index).reduce((sum, each) => sum + each, 0);
  return [start, start + size];
}

function spanOfRange(call: Call, sizeBytes: number): Span | Refusal {
  const [, first, last] = /^bytes=(\d*)-(\d*)$/.exec(call.headers['range'] ?? '') ?? [];
  if (first === undefined) return undefined;
  const start = first === '' ? Math.max(0, sizeBytes - Number(last)) : Number(first);
  const end = first === '' || last === '' ? sizeBytes : Math.min(sizeBytes, Number(last) + 1);
  return start < end ? [start, end] : '416 InvalidRange';
}
