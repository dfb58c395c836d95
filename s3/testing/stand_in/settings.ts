/** Settings of buckets. Only versioning and object lock have an effect. */
import type { Bucket } from './bucket.ts';
import { document, empty, fields, refuse, texts, type Call, type StandInAnswer } from './wire.ts';

export function enableLock(bucket: Bucket): void {
  bucket.versioning = 'Enabled';
  const { body } = document('ObjectLockConfiguration', fields({ ObjectLockEnabled: 'Enabled' }));
  bucket.settings.set('object-lock', body);
}

export function answerVersioning(bucket: Bucket, { method, body }: Call): StandInAnswer {
  if (method === 'GET') return document('VersioningConfiguration', fields({ Status: bucket.versioning }));
  if (bucket.has('noVersions')) return refuse('501 NotImplemented');
  const isEnabled = texts(body, 'Status')[0] === 'Enabled';
  if (!isEnabled && bucket.settings.has('object-lock')) return refuse('409 InvalidBucketState');
  bucket.versioning = isEnabled ? 'Enabled' : 'Suspended';
  return empty(200);
}

export function answerSetting(bucket: Bucket, call: Call, name: string): StandInAnswer {
  if (call.method === 'GET') {
    const body = bucket.settings.get(name);
    return body === undefined ? refuse('404 NoSuchConfiguration') : { status: 200, headers: {}, body };
  }
  if (call.method === 'PUT') bucket.settings.set(name, Buffer.from(call.body));
  else bucket.settings.delete(name);
  return empty(call.method === 'PUT' ? 200 : 204);
}
