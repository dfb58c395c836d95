/** Writes and deletions of objects. */
import { hash } from 'node:crypto';
import type { Attributes, Bucket, Content, Version } from './bucket.ts';
import { isLocked, lockOfWrite } from './locks.ts';
import { empty, refuse, type Call, type Headers, type Refusal, type StandInAnswer } from './wire.ts';

const keptHeader = /^(?:x-amz-meta-.*|content-(?:type|encoding|language|disposition)|cache-control|expires)$/;

export function etagOf(body: Buffer): string {
  return `"${hash('md5', body)}"`;
}

export function versionHeaders(bucket: Bucket, { versionId, body }: Version): Headers {
  return {
    ...(bucket.versioning !== undefined && { 'x-amz-version-id': versionId }),
    ...(body === undefined && { 'x-amz-delete-marker': 'true' }),
  };
}

export function attributesOf(bucket: Bucket, call: Call): Attributes | Refusal {
  const lock = lockOfWrite(bucket, call);
  if (typeof lock === 'string') return lock;
  return {
    ...lock,
    metadata: Object.fromEntries(Object.entries(call.headers).filter(([name]) => keptHeader.test(name))),
    tags: bucket.has('noTags') ? [] : [...new URLSearchParams(call.headers['x-amz-tagging'])],
  };
}

export function putObject(bucket: Bucket, call: Call): StandInAnswer {
  const attributes = attributesOf(bucket, call);
  if (typeof attributes === 'string') return refuse(attributes);
  return commit(bucket, call, { ...attributes, body: Buffer.from(call.body), etag: etagOf(call.body) });
}

/** Ends a PUT or a multipart upload. */
export function commit(bucket: Bucket, call: Call, content: Content): StandInAnswer {
  const refusal = unmetCondition(bucket, call);
  if (refusal !== undefined) return refuse(refusal);
  const version = bucket.add(call.key, content);
  return empty(200, { etag: version.etag, ...versionHeaders(bucket, version) });
}

function unmetCondition(bucket: Bucket, { key, headers }: Call): Refusal | undefined {
  const current = bucket.find(key);
  const { 'if-match': match, 'if-none-match': noneMatch } = headers;
  if (current?.body === undefined) return match === undefined ? undefined : '404 NoSuchKey';
  return noneMatch === '*' || (match ?? current.etag) !== current.etag ? '412 PreconditionFailed' : undefined;
}

export function deleteObject(bucket: Bucket, call: Call): StandInAnswer {
  const versionId = call.query.get('versionId');
  if (versionId === null && bucket.versioning !== undefined) {
    const marker = bucket.add(call.key, { body: undefined, etag: '', metadata: {}, tags: [] });
    return empty(204, versionHeaders(bucket, marker));
  }
  const version = bucket.find(call.key, versionId);
  if (version === undefined) return empty(204);
  if (isLocked(bucket, call, version)) return refuse('403 AccessDenied');
  bucket.remove(call.key, version.versionId);
  return empty(204, versionHeaders(bucket, version));
}
