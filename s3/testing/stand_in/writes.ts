/** Writes and deletions of objects. */
import type { Attributes, Bucket, Content, Version } from './bucket.ts';
import { isLocked, lockOfWrite } from './locks.ts';
import {
  empty,
  etagOf,
  noBytes,
  refuse,
  type Call,
  type Headers,
  type Refusal,
  type StandInAnswer,
} from './wire.ts';

const deleteMarker: Content = { body: undefined, etag: '', metadata: {}, tags: [] };
const encryptionHeader = 'x-amz-server-side-encryption';
const keptHeader = /^(?:x-amz-meta-.*|content-(?:type|encoding|language|disposition)|cache-control|expires)$/;

export function versionHeaders(bucket: Bucket, { versionId, body }: Version): Headers {
  if (bucket.versioning === undefined || (versionId === 'null' && bucket.has('omitsNullId'))) return {};
  return {
    'x-amz-version-id': versionId,
    ...(body === undefined && { 'x-amz-delete-marker': 'true' }),
  };
}

export function attributesOf(bucket: Bucket, call: Call): Attributes | Refusal {
  const lock = lockOfWrite(bucket, call);
  if (typeof lock === 'string') return lock;
  if (encryptionHeader in call.headers && bucket.has('refusesEncryption')) return '501 NotImplemented';
  const isKept = (name: string): boolean =>
    keptHeader.test(name) || (name === encryptionHeader && !bucket.has('ignoresEncryption'));
  return {
    ...lock,
    metadata: Object.fromEntries(Object.entries(call.headers).filter(([name]) => isKept(name))),
    tags: bucket.has('plainObjectsOnly') ? [] : [...new URLSearchParams(call.headers['x-amz-tagging'])],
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
  if (bucket.isDirectory(call.key) && bucket.versioning !== 'Enabled') return refuse('500 InternalError');
  const version = bucket.add(call.key, content);
  const id =
    bucket.has('plainObjectsOnly') && call.method === 'PUT'
      ? bucket.newId() + bucket.newId()
      : version.versionId;
  const encryption = version.metadata[encryptionHeader];
  return empty(200, {
    etag: version.etag,
    ...(encryption !== undefined && { [encryptionHeader]: encryption }),
    ...(id !== 'null' && { 'x-amz-version-id': id }),
  });
}

function unmetCondition(bucket: Bucket, { key, headers }: Call): Refusal | undefined {
  if (bucket.has('ignoresWriteConditions')) return undefined;
  const current = bucket.find(key);
  const { 'if-match': match, 'if-none-match': noneMatch } = headers;
  if (current?.body === undefined)
    return match === undefined || bucket.has('absentMatchesAll') ? undefined : '412 PreconditionFailed';
  return noneMatch === '*' || (match ?? current.etag) !== current.etag ? '412 PreconditionFailed' : undefined;
}

export function deleteObject(bucket: Bucket, call: Call): StandInAnswer {
  const versionId = call.query.get('versionId');
  const version = bucket.find(call.key, versionId);
  if (versionId === null && bucket.keepsHistory(call.key)) {
    const hasNullMarker = bucket.find(call.key, 'null')?.etag === deleteMarker.etag;
    const isIgnored = hasNullMarker && bucket.versioning === 'Suspended' && bucket.has('keepsNullMarker');
    if (isIgnored && version?.body !== undefined) return empty(204);
    const isSaved = version?.body === undefined && bucket.has('savesMarkers');
    const marker = isSaved ? version : bucket.add(call.key, deleteMarker);
    return empty(204, marker && versionHeaders(bucket, marker));
  }
  if (version === undefined)
    return empty(
      204,
      versionId !== null && bucket.has('echoesDeletedId') ? { 'x-amz-version-id': versionId } : {},
    );
  if (isLocked(bucket, call, version)) return refuse(bucket.dialect.locked);
  bucket.remove(call.key, version.versionId);
  const isNullMarker = versionId === 'null' && version.body === undefined;
  if (isNullMarker && bucket.versioning === 'Enabled' && bucket.has('renewsNullMarker'))
    bucket.put(call.key, deleteMarker, 'null');
  const isQuiet = bucket.versioning === 'Suspended' && bucket.has('quietWhenSuspended');
  return empty(204, versionHeaders(bucket, isQuiet ? { ...version, body: noBytes } : version));
}
