/** The rows of migrations in table `state`. FORMAT.md describes them. */
import { hash } from 'node:crypto';
import type { Operation } from '../../s3db/database.ts';
import type { Bucket } from '../backend.ts';
import {
  arrayOf,
  boolean,
  bytes,
  integer,
  mapOf,
  number,
  oneOf,
  optional,
  text,
  withDefault,
} from '../state/fields.ts';
import { sweepField, tallyField } from './disks/tally.ts';
import { defineRow, type StateRow, type ValueOf } from '../state/row.ts';

/** What never changes about a migration. The bucket has the same name in the remote. */
export interface Migration {
  /** Random, so that the rows and workers of an earlier migration don't count. */
  readonly id: string;
  readonly remote: string;
  readonly bucket: string;
  /** Whether the bucket had versions at the start. No tombstone protects those that clients wrote. */
  readonly isContinued?: true;
}

export interface Amount {
  readonly versions: number;
  readonly bytes: number;
}

/** What the last verification has seen at the source. */
export interface Proof {
  /** `withHistories` of all that it has listed. */
  readonly digest: Uint8Array;
  /** `toggled` with each of these keys that was not freed since. Releases before 0.19 have only `digest`. */
  readonly sum?: Uint8Array | undefined;
  /** When it began, by the wall clock. */
  readonly sinceMs: number;
  /** When the migration was finished, by the clock that backups record. */
  readonly finishedMs?: number;
}

const amount = { versions: integer, bytes: integer };

export const migrationRows = defineRow({
  key: 'migration:bucket:',
  kind: 'migration',
  version: 1,
  fields: {
    id: text,
    remote: text,
    bucket: text,
    bucketId: bytes,
    phase: oneOf(['copy', 'verify', 'finished', 'cancelled']),
    step: oneOf(['reset', 'versions', 'objects', 'links', 'cleanup', 'done']),
    /** Marker after which the step continues. Empty at its start. */
    cursor: text,
    /** Grows whenever the position changes, so that only one worker can advance it. */
    revision: integer,
    isPaused: boolean,
    startedMs: integer,
    /** Versions and delete markers that have arrived. */
    versions: integer,
    bytes: integer,
    /** Versions that the last verification has compared. */
    checked: integer,
    /** Number of entries in the report. */
    problems: integer,
    /** Why the work doesn't advance. */
    error: optional(text),
    /** Lifecycle setting that waits for the finish. */
    lifecycle: optional(text),
    notes: withDefault(arrayOf(text), []),
    /** What the source lists. While `cursor` is present, it is counted only up to that key. */
    listed: optional(mapOf<Amount & { readonly cursor?: string }>({ ...amount, cursor: optional(text) })),
    /** What has arrived since the checkpoint. It is counted again after an interruption. */
    ahead: optional(mapOf<Amount>(amount)),
    /** Recent work of the copying, and the time that it took. */
    pace: optional(mapOf({ work: number, ms: number })),
    /** Only for MinIO's disks. Without it, they can't be freed. */
    proof: optional(
      mapOf<Proof>({ digest: bytes, sum: optional(bytes), sinceMs: integer, finishedMs: optional(integer) }),
    ),
    /** Only for MinIO's disks: the result of the last complete sweep, the one that runs, and what sweeps know to have arrived. */
    left: optional(tallyField),
    sweep: optional(sweepField),
    swept: optional(mapOf<Amount>(amount)),
  },
});

export type MigrationRow = ValueOf<typeof migrationRows>;

export interface VersionName {
  readonly key: string;
  readonly versionId: string;
}

/** Entry of the report. */
export interface Problem extends VersionName {
  readonly message: string;
}

const nameFields = { key: text, versionId: text };
const links = defineRow({ key: 'migration:of:', kind: 'migration link', version: 1, fields: nameFields });
const marks = defineRow({ key: 'migration:of:', kind: 'migration mark', version: 1, fields: {} });
/** The time of the change by the store's clock and by the wall clock. Releases before 0.19 leave them out. */
const tombstones = defineRow({
  key: 'migration:of:',
  kind: 'migration mark',
  version: 1,
  fields: { atMs: optional(number), wallMs: optional(number) },
});
const problems = defineRow({
  key: 'migration:problem:',
  kind: 'migration problem',
  version: 1,
  fields: { ...nameFields, message: text },
});

export const workRows = defineRow({ key: 'migration:work:', kind: 'migration work', version: 1, fields: {} });

/** The other rows of a migration. Without a version's name, a function gives the prefix of all such rows. */
export const ROWS = {
  problem: (bucket: string, name?: VersionName): StateRow<Problem> =>
    problems.at(`${bucket}:${name === undefined ? '' : `${name.key}\0${digestOf(name)}`}`),
  /** Prefix of all the following rows. */
  temporary: ({ id }: Migration): typeof marks => marks.at(`${id}:`),
  arrived: ({ id }: Migration, key: string): typeof marks => marks.at(`${id}:arrived:${key}`),
  tombstone: ({ id }: Migration, name: VersionName): typeof tombstones =>
    tombstones.at(`${id}:tombstone:${digestOf(name)}`),
  link: ({ id }: Migration, name?: VersionName): StateRow<VersionName> =>
    links.at(`${id}:link:${name === undefined ? '' : digestOf(name)}`),
  newLinks: ({ id }: Migration): typeof marks => marks.at(`${id}:new-links`),
} as const;

function digestOf({ key, versionId }: VersionName): string {
  return hash('sha256', `${versionId} ${key}`, 'base64url');
}

/** Returns the text of the bucket setting `migration`. */
export function settingOf({ id, remote, isContinued }: Migration): string {
  return JSON.stringify({ id, remote, isContinued });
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
  const [own, work] = [migrationRows.at(row.bucket), workRows.at(row.bucket)];
  const isGone = row.phase === 'cancelled' && row.step === 'done';
  return [isGone ? own.delete() : own.put(row), hasWork(row) ? work.put({}) : work.delete()];
}
