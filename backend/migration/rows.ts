/** The rows of migrations in table `state`. FORMAT.md describes them. */
import { hash } from 'node:crypto';
import { CorruptRecordError, decodeRecord, encodeRecord } from '../../base/bytes/cbor_record.ts';
import type { Operation } from '../../s3db/database.ts';
import type { Bucket } from '../backend.ts';
import type { ReadRow } from '../engine/read_bucket.ts';
import type { GlobalState } from '../state/global_state.ts';

const phases = ['copy', 'verify', 'finished', 'cancelled'] as const;
const steps = ['reset', 'versions', 'objects', 'links', 'cleanup', 'done'] as const;

/** What never changes about a migration. The bucket has the same name in the remote. */
export interface Migration {
  /** Random, so that the rows and workers of an earlier migration don't count. */
  readonly id: string;
  readonly remote: string;
  readonly bucket: string;
}

export interface MigrationRow extends Migration {
  readonly bucketId: Uint8Array;
  readonly phase: (typeof phases)[number];
  readonly step: (typeof steps)[number];
  /** Marker after which the step continues. Empty at its start. */
  readonly cursor: string;
  /** Grows whenever the position changes, so that only one worker can advance it. */
  readonly revision: number;
  readonly isPaused: boolean;
  readonly startedMs: number;
  /** Versions and delete markers that have arrived. */
  readonly versions: number;
  readonly bytes: number;
  /** Versions that the last verification has compared. */
  readonly checked: number;
  /** Number of entries in the report. */
  readonly problems: number;
  /** Why the work doesn't advance. */
  readonly error: string | undefined;
  /** Lifecycle setting that waits for the finish. */
  readonly lifecycle: string | undefined;
  readonly notes: readonly string[];
}

export interface VersionName {
  readonly key: string;
  readonly versionId: string;
}

/** Entry of the report. */
export interface Problem extends VersionName {
  readonly message: string;
}

export const KEYS = {
  lease: Buffer.from('migration:lease'),
  migration: (bucket: string): Buffer => Buffer.from(`migration:bucket:${bucket}`),
  work: (bucket: string): Buffer => Buffer.from(`migration:work:${bucket}`),
  problem: (bucket: string, name?: VersionName): Buffer =>
    Buffer.from(`migration:problem:${bucket}:${name === undefined ? '' : `${name.key}\0${digestOf(name)}`}`),
  /** Prefix of all the following rows. */
  temporary: ({ id }: Migration): Buffer => Buffer.from(`migration:of:${id}:`),
  arrived: ({ id }: Migration, key: string): Buffer => Buffer.from(`migration:of:${id}:arrived:${key}`),
  tombstone: ({ id }: Migration, name: VersionName): Buffer =>
    Buffer.from(`migration:of:${id}:tombstone:${digestOf(name)}`),
  link: ({ id }: Migration, name?: VersionName): Buffer =>
    Buffer.from(`migration:of:${id}:link:${name === undefined ? '' : digestOf(name)}`),
  newLinks: ({ id }: Migration): Buffer => Buffer.from(`migration:of:${id}:new-links`),
} as const;

function digestOf({ key, versionId }: VersionName): string {
  return hash('sha256', `${versionId} ${key}`, 'base64url');
}

export function putRow(key: Uint8Array, fields: object = {}): Operation {
  return { type: 'put', table: 'state', key, value: encodeRecord(1, { ...fields }) };
}

export function deleteRow(key: Uint8Array): Operation {
  return { type: 'delete', table: 'state', key };
}

/** Returns the text of the bucket setting `migration`. */
export function settingOf({ id, remote }: Migration): string {
  return JSON.stringify({ id, remote });
}

export function migrationOf(bucket: Bucket): Migration | undefined {
  const text = bucket.settings.get('migration');
  if (text === undefined) return undefined;
  return { ...(JSON.parse(text) as Omit<Migration, 'bucket'>), bucket: bucket.name };
}

export function hasWork(row: MigrationRow): boolean {
  return row.step !== 'done' && !row.isPaused;
}

export function storeMigration(row: MigrationRow): Operation[] {
  const [key, work] = [KEYS.migration(row.bucket), KEYS.work(row.bucket)];
  const isGone = row.phase === 'cancelled' && row.step === 'done';
  return [isGone ? deleteRow(key) : putRow(key, row), hasWork(row) ? putRow(work) : deleteRow(work)];
}

export async function readMigration(
  state: GlobalState,
  bucket: string,
): Promise<ReadRow<MigrationRow> | undefined> {
  const key = KEYS.migration(bucket);
  const bytes = await state.get('state', key);
  return bytes === undefined ? undefined : { key, bytes, row: decodeMigration(bytes) };
}

export function decodeMigration(bytes: Uint8Array): MigrationRow {
  const fields = decodeRecord(bytes, { kind: 'migration', newest: 1 });
  const phase = phases.find((name) => name === fields.text('phase'));
  const step = steps.find((name) => name === fields.text('step'));
  if (phase === undefined || step === undefined)
    throw new CorruptRecordError('migration row has an unknown phase or step');
  return {
    id: fields.text('id'),
    remote: fields.text('remote'),
    bucket: fields.text('bucket'),
    bucketId: fields.bytes('bucketId'),
    phase,
    step,
    cursor: fields.text('cursor'),
    revision: fields.integer('revision'),
    isPaused: fields.boolean('isPaused'),
    startedMs: fields.integer('startedMs'),
    versions: fields.integer('versions'),
    bytes: fields.integer('bytes'),
    checked: fields.integer('checked'),
    problems: fields.integer('problems'),
    error: fields.optionalText('error'),
    lifecycle: fields.optionalText('lifecycle'),
    notes: (fields.optionalArray('notes') ?? []).map(String),
  };
}

export function decodeLink(bytes: Uint8Array): VersionName {
  const fields = decodeRecord(bytes, { kind: 'migration link', newest: 1 });
  return { key: fields.text('key'), versionId: fields.text('versionId') };
}

export function decodeProblem(bytes: Uint8Array): Problem {
  const fields = decodeRecord(bytes, { kind: 'migration problem', newest: 1 });
  return { key: fields.text('key'), versionId: fields.text('versionId'), message: fields.text('message') };
}
