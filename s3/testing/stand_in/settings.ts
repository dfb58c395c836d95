/** Settings of buckets. Only versioning and object lock have an effect. */
import type { Bucket } from './bucket.ts';
import { list } from './listings.ts';
import { unsetSettings } from './quirks.ts';
import {
  document,
  empty,
  fields,
  refuse,
  texts,
  type Call,
  type Refusal,
  type StandInAnswer,
} from './wire.ts';

export function enableLock(bucket: Bucket): void {
  bucket.versioning = 'Enabled';
  const { body } = document('ObjectLockConfiguration', fields({ ObjectLockEnabled: 'Enabled' }));
  bucket.settings.set('object-lock', body);
}

export function canLock(bucket: Bucket): boolean {
  return bucket.settings.has('object-lock') || (bucket.has('locksLater') && bucket.versioning === 'Enabled');
}

export function answerVersioning(bucket: Bucket, { method, body }: Call): StandInAnswer {
  if (method === 'GET') return document('VersioningConfiguration', fields({ Status: bucket.versioning }));
  if (bucket.has('plainObjectsOnly')) return refuse('501 NotImplemented');
  const isEnabled = texts(body, 'Status')[0] === 'Enabled';
  if (!isEnabled && bucket.settings.has('object-lock')) return refuse(bucket.dialect.suspensionWithLock);
  bucket.versioning = isEnabled ? 'Enabled' : 'Suspended';
  return empty(200);
}

export function answerSetting(bucket: Bucket, call: Call, name: string): StandInAnswer {
  const unset = unsetSettings[bucket.kind][name];
  if (unset === undefined) return refuse('501 NotImplemented');
  if (call.method === 'GET') {
    if (unset === 'listing') return list(bucket, call);
    const body = bucket.settings.get(name) ?? (unset.startsWith('<') ? Buffer.from(unset) : undefined);
    return body === undefined ? refuse(unset as Refusal) : { status: 200, headers: {}, body };
  }
  if (name === 'object-lock' && !canLock(bucket)) return refuse('409 InvalidBucketState');
  if (call.method === 'PUT') bucket.settings.set(name, Buffer.from(call.body));
  else bucket.settings.delete(name);
  return empty(call.method === 'PUT' ? 200 : 204);
}
