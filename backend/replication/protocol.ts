import { given } from '../../base/given.ts';
import { BackendError } from '../errors.ts';
import type { RemoteHeaders } from '../remotes/remote.ts';
import type { Bucket, ObjectLock } from '../requests/buckets.ts';
import {
  notices,
  type ChangeTimes,
  type DeletedVersion,
  type ForeignVersion,
  type VersionQuestion,
} from '../requests/foreign.ts';

/**
 * Header of GetBucketVersioning. An s3d that accepts replicas answers it with the same header, whose value is
 * `probeAnswer`. Other stores ignore it.
 */
export const PROBE_HEADER = 'x-s3d-replication';

/**
 * Header that describes a version, in the form of a query string. It is sent with PutObject, the calls of a multipart
 * upload, DeleteObject (a marker, or the deletion of a version) and PutObjectTagging (later changes of tags and lock).
 */
export const REPLICA_HEADER = 'x-amz-s3d-replica';

/** Header by which an s3d says that it takes deletions of versions: beside `PROBE_HEADER`, and after each of them. */
export const DELETIONS_HEADER = 'x-s3d-replicated-deletions';

/** Header beside `PROBE_HEADER` by which an s3d says that it takes the notices of a paired site. */
export const NOTICES_HEADER = 'x-s3d-replicated-notices';

/**
 * Header of GetBucketVersioning that asks about a version, in the form of a query string. An s3d that knows it answers
 * with the same header, and with a `Description` in JSON.
 */
export const DESCRIBE_HEADER = 'x-s3d-describe';

/** Header of GET and HEAD that keeps an s3d from asking its other site. Each read of a remote has it. */
export const LOCAL_READ_HEADER = 'x-s3d-local-read';

export function encodeQuestion({ key, versionId, etag, asker, wantsObject }: VersionQuestion): string {
  const fields = { key, bucket: asker.bucket, 'bucket-id': asker.id };
  return new URLSearchParams({
    ...fields,
    ...given({ id: versionId, etag, terms: asker.terms, object: wantsObject === true ? 'true' : undefined }),
  }).toString();
}

/**
 * Parses the value of `DESCRIBE_HEADER`.
 * @throws BackendError InvalidArgument
 */
export function decodeQuestion(text: string): VersionQuestion {
  const fields = new URLSearchParams(text);
  const required = (name: string): string => fields.get(name) || refuseField(name, DESCRIBE_HEADER);
  return {
    key: required('key'),
    versionId: fields.has('id') ? required('id') : undefined,
    asker: {
      bucket: required('bucket'),
      id: required('bucket-id'),
      ...given({ terms: fields.get('terms') ?? undefined }),
    },
    etag: fields.get('etag') ?? undefined,
    wantsObject: fields.get('object') === 'true',
  };
}

/** Returns the bucket's ID, by which a sender notices that a remote leads back to its own bucket. */
export function probeAnswer(bucket: Pick<Bucket, 'id'>): string {
  return `bucket=${Buffer.from(bucket.id ?? []).toString('hex')}`;
}

export function encodeReplica(version: Omit<ForeignVersion, 'kind' | 'rows'>): RemoteHeaders {
  const { lock, changedMs } = version;
  const fields = given({
    id: version.versionId,
    time: version.mtimeMs,
    sequence: version.sequence,
    etag: version.etag,
    imported: version.isImported,
    standing: version.standing,
    mode: lock?.retention?.mode,
    until: lock?.retention?.untilMs,
    hold: lock?.legalHold,
    'tags-time': changedMs?.tags,
    'retention-time': changedMs?.retention,
    'hold-time': changedMs?.legalHold,
  });
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(fields)) query.set(name, String(value));
  return { [REPLICA_HEADER]: query.toString() };
}

/** Returns the header of a DeleteObject that replicates a deletion. A release that doesn't know its kind refuses it. */
export function encodeDeletion(version: DeletedVersion): RemoteHeaders {
  const { notice = true, wasNewest, revivedMs, atMs, terms } = version;
  const fields = Object.entries(
    given({ deleted: notice, newest: wasNewest, revived: revivedMs, at: atMs, terms }),
  );
  const more = fields.map(([name, value]) => `&${name}=${String(value)}`).join('');
  return { [REPLICA_HEADER]: `${encodeReplica(version)[REPLICA_HEADER]}${more}` };
}

/**
 * Returns the deleted version in the value of `REPLICA_HEADER`, or undefined if it describes no deletion.
 * @throws BackendError InvalidArgument
 */
export function decodeDeletion(text: string): DeletedVersion | undefined {
  const fields = new URLSearchParams(text);
  const notice = notices.find((known) => known === fields.get('deleted'));
  if (notice === undefined && fields.get('deleted') !== 'true') return undefined;
  const { versionId, mtimeMs, etag, isImported, receipt } = decodeReplica(text);
  return {
    ...{ versionId, mtimeMs, etag: etag ?? refuseField('etag') },
    ...given({ isImported, notice, revivedMs: numberOf(fields, 'revived'), atMs: numberOf(fields, 'at') }),
    ...given({ terms: fields.get('terms')?.split(','), receipt }),
    ...(fields.get('newest') === 'true' && { wasNewest: true }),
  };
}

/**
 * Returns the `versionId` in the query of a deletion. If another program has taken the destination's place, it ignores
 * the header, and must not delete its own `null` version.
 */
export function deletionQueryId(versionId: string): string {
  return versionId === 'null' ? 's3d-null' : versionId;
}

/**
 * Parses the value of `REPLICA_HEADER`.
 * @throws BackendError InvalidArgument
 */
export function decodeReplica(text: string): ForeignVersion {
  const fields = new URLSearchParams(text);
  const changedMs: ChangeTimes = given({
    tags: numberOf(fields, 'tags-time'),
    retention: numberOf(fields, 'retention-time'),
    legalHold: numberOf(fields, 'hold-time'),
  });
  return {
    kind: 'replica',
    versionId: fields.get('id') ?? refuseField('id'),
    mtimeMs: numberOf(fields, 'time') ?? refuseField('time'),
    ...(fields.get('imported') === 'true' ? { isImported: true } : {}),
    ...given({
      sequence: numberOf(fields, 'sequence'),
      receipt: numberOf(fields, 'receipt'),
      etag: fields.get('etag') ?? undefined,
      standing: (['current', 'overtaken'] as const).find((known) => known === fields.get('standing')),
      lock: lockOf(fields),
      changedMs: Object.keys(changedMs).length === 0 ? undefined : changedMs,
    }),
  };
}

function lockOf(fields: URLSearchParams): ObjectLock | undefined {
  const [mode, hold] = [fields.get('mode'), fields.get('hold')];
  if (hold !== null && hold !== 'true' && hold !== 'false') refuseField('hold');
  const held = hold === null ? undefined : { legalHold: hold === 'true' };
  if (mode === null && !fields.has('until')) return held;
  if (mode !== 'GOVERNANCE' && mode !== 'COMPLIANCE') refuseField('mode');
  return { ...held, retention: { mode, untilMs: numberOf(fields, 'until') ?? refuseField('until') } };
}

function numberOf(fields: URLSearchParams, name: string): number | undefined {
  const text = fields.get(name);
  if (text === null) return undefined;
  return /^\d{1,15}$/.test(text) ? Number(text) : refuseField(name);
}

function refuseField(name: string, header = REPLICA_HEADER): never {
  throw new BackendError('InvalidArgument', `The field '${name}' of ${header} is missing or invalid.`, {
    ArgumentName: header,
  });
}
