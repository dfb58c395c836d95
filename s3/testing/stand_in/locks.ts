/** Retention and legal holds. */
import type { Attributes, Bucket, Version } from './bucket.ts';
import {
  document,
  empty,
  fields,
  refuse,
  texts,
  type Call,
  type Headers,
  type Refusal,
  type StandInAnswer,
} from './wire.ts';

type Lock = Pick<Attributes, 'retention' | 'legalHold'>;

const modeHeader = 'x-amz-object-lock-mode';
const untilHeader = 'x-amz-object-lock-retain-until-date';
const holdHeader = 'x-amz-object-lock-legal-hold';
const dayMs = 86_400_000;

export function lockOfWrite(bucket: Bucket, { headers }: Call): Lock | Refusal {
  if (bucket.has('plainObjectsOnly')) return {};
  const { [modeHeader]: mode, [untilHeader]: until = '', [holdHeader]: legalHold } = headers;
  const setting = bucket.settings.get('object-lock');
  if (setting === undefined) return (mode ?? legalHold) === undefined ? {} : '400 InvalidRequest';
  if (mode === undefined) return { retention: defaultRetention(setting, bucket.clock()), legalHold };
  const untilMs = parseTime(bucket, until);
  return untilMs > bucket.clock() ? { retention: { mode, untilMs }, legalHold } : '400 InvalidRequest';
}

function defaultRetention(setting: Buffer, nowMs: number): Lock['retention'] {
  const [mode] = texts(setting, 'Mode');
  const days = Number(texts(setting, 'Days')[0] ?? 365 * Number(texts(setting, 'Years')[0]));
  return mode === undefined ? undefined : { mode, untilMs: nowMs + days * dayMs };
}

export function lockHeaders(bucket: Bucket, { retention, legalHold }: Lock): Headers {
  return {
    ...(retention && { [modeHeader]: retention.mode, [untilHeader]: bucket.isoTime(retention.untilMs) }),
    ...(retention && bucket.has('showsHoldWithRetention') && { [holdHeader]: 'OFF' }),
    ...(legalHold !== undefined && { [holdHeader]: legalHold }),
  };
}

export function isLocked(bucket: Bucket, { headers }: Call, { retention, legalHold }: Lock): boolean {
  if (legalHold === 'ON') return true;
  if (retention === undefined || retention.untilMs <= bucket.clock()) return false;
  return retention.mode === 'COMPLIANCE' || headers['x-amz-bypass-governance-retention'] !== 'true';
}

export function answerRetention(bucket: Bucket, call: Call, version: Version): StandInAnswer {
  const { retention } = version;
  if (call.method === 'GET') {
    if (retention === undefined) return refuse(bucket.dialect.noRetention);
    return document(
      'Retention',
      fields({ Mode: retention.mode, RetainUntilDate: bucket.isoTime(retention.untilMs) }),
    );
  }
  const [mode] = texts(call.body, 'Mode');
  const untilMs = parseTime(bucket, texts(call.body, 'RetainUntilDate')[0] ?? '');
  if (untilMs <= bucket.clock()) return refuse(bucket.dialect.pastRetention);
  if (mode === undefined && bucket.has('keepsRetention')) return refuse('400 InvalidRequest');
  const isExtension = retention !== undefined && mode === retention.mode && untilMs >= retention.untilMs;
  if (!isExtension && isLocked(bucket, call, { retention })) return refuse(bucket.dialect.locked);
  version.retention = mode === undefined ? undefined : { mode, untilMs };
  return changed(bucket, version);
}

export function answerLegalHold(bucket: Bucket, call: Call, version: Version): StandInAnswer {
  if (call.method === 'GET') {
    if (version.legalHold === undefined) return refuse(bucket.dialect.noLegalHold);
    return document('LegalHold', fields({ Status: version.legalHold }));
  }
  [version.legalHold] = texts(call.body, 'Status');
  return changed(bucket, version);
}

function parseTime(bucket: Bucket, text: string): number {
  const timeMs = Date.parse(text);
  return bucket.has('wholeSeconds') ? timeMs - (timeMs % 1000) : timeMs;
}

function changed(bucket: Bucket, version: Version): StandInAnswer {
  if (bucket.has('lockRewritesVersion')) {
    const { 'content-type': _dropped, ...metadata } = version.metadata;
    version.metadata = metadata;
    version.timeMs = bucket.clock();
  }
  return empty(200);
}
