/** Rows of tiers in table `state`. ../tiers/FORMAT.md describes them. */
import type { Condition } from '../../../s3db/database.ts';
import type { GlobalState } from '../../state/global_state.ts';
import type { BucketPlace } from '../../remotes/remote.ts';
import { arrayOf, boolean, bytes, integer, mapOf, oneOf, optional, text } from '../../state/fields.ts';
import { defineRow, type StateRow } from '../../state/row.ts';

/** A storage class whose content is in a bucket of a remote. */
export interface TierRow extends BucketPlace {
  readonly name: string;
  readonly prefix: string;
  readonly createdMs: number;
  /** Whether the tier takes no new content, and its content is brought back. */
  readonly isRecalled: boolean;
  /** Why the recall has left a version behind. */
  readonly lastError?: string | undefined;
  /** Other names by which lifecycle rules can name the tier. */
  readonly aliases?: readonly string[] | undefined;
}

/** A version whose content is in a tier. */
export interface TieredVersion {
  readonly bucket: string;
  readonly key: string;
  readonly versionId: string;
  readonly sizeBytes: number;
  /** Class to which a recall returns it. */
  readonly localClass: string;
}

/** An object at a tier's remote. */
export interface TierObject {
  readonly key: string;
  readonly sizeBytes: number;
}

/** What a tier holds, or a change of that. */
export interface TierUsage {
  readonly versions: number;
  readonly bytes: number;
  readonly remoteObjects: number;
  readonly remoteBytes: number;
}

/** Names the owner of a tier. Each take-over raises the term, and each renewal the count. The token is random. */
export interface Mark {
  readonly term: number;
  readonly count: number;
  readonly token: string;
}

/** The facts about a store that a restore or a copy changes. */
export interface StoreIdentity {
  /** Why deletion is halted, if it is. */
  readonly halt?: string | undefined;
  /** Changes when an operator ends a halt. */
  readonly decision: string;
  /** Empty unless one process has all directories. */
  readonly directories: readonly string[];
}

/** This store's claim to a tier. */
export interface OwnerRow {
  /** The newest mark, which may not have reached the remote. */
  readonly mark: Mark;
  readonly renewedMs: number;
  readonly store: StoreIdentity;
  /** Whether a mark of this term has reached the remote. */
  readonly isWritten: boolean;
  /** Result of the last comparison with the remote. */
  readonly found: 'own' | 'other' | 'unmarked' | 'unknown';
  readonly error?: string | undefined;
}

/** Results of a check of a tier's versions, as of `atMs`. */
export interface CheckPass {
  readonly atMs: number;
  readonly checked: number;
  readonly unreadable: number;
  /** The first unreadable version, with the reason. */
  readonly example?: string | undefined;
  /** Key of the last row that a running pass has checked. */
  readonly after?: Uint8Array | undefined;
}

export interface CheckRow {
  /** The conditions under which the other fields hold, such as the remote's endpoint. */
  readonly basis: string;
  readonly last?: CheckPass | undefined;
  readonly running?: CheckPass | undefined;
  readonly error?: string | undefined;
}

/** By the tier's name. */
export const tierRows = defineRow<TierRow>({
  key: 'tier:class:',
  kind: 'tier',
  version: 1,
  fields: {
    name: text,
    remote: text,
    bucket: text,
    prefix: text,
    createdMs: integer,
    isRecalled: boolean,
    lastError: optional(text),
    aliases: optional(arrayOf(text)),
  },
});

export const tieredVersions = ofEachTier(
  defineRow<TieredVersion>({
    key: 'tier:version:',
    kind: 'tiered version',
    version: 1,
    fields: { bucket: text, key: text, versionId: text, sizeBytes: integer, localClass: text },
  }),
);

export const tierRemovals = ofEachTier(
  defineRow<TierObject>({
    key: 'tier:removal:',
    kind: 'tier removal',
    version: 1,
    fields: { key: text, sizeBytes: integer },
  }),
);

const count = optional(integer);

/** The row of the total. The keys of the changes go on with `+` and an ID. */
export const tierUsage = ofEachTier(
  defineRow<Partial<TierUsage>>({
    key: 'tier:usage:',
    kind: 'tier usage',
    version: 1,
    fields: { versions: count, bytes: count, remoteObjects: count, remoteBytes: count },
  }),
);

export const tierOwners = besideTier(
  defineRow<OwnerRow>({
    key: 'tier:owner:',
    kind: 'tier owner',
    version: 1,
    fields: {
      mark: mapOf<Mark>({ term: integer, count: integer, token: text }),
      renewedMs: integer,
      store: mapOf<StoreIdentity>({ halt: optional(text), decision: text, directories: arrayOf(text) }),
      isWritten: boolean,
      found: oneOf(['own', 'other', 'unmarked', 'unknown']),
      error: optional(text),
    },
  }),
);

const pass = optional(
  mapOf<CheckPass>({
    atMs: integer,
    checked: integer,
    unreadable: integer,
    example: optional(text),
    after: optional(bytes),
  }),
);

export const tierChecks = besideTier(
  defineRow<CheckRow>({
    key: 'tier:check:',
    kind: 'tier check',
    version: 1,
    fields: { basis: text, last: pass, running: pass, error: optional(text) },
  }),
);

/** Earlier releases leave such a row behind when they remove a tier. The time keeps it from a new tier of that name. */
function besideTier<T>(rows: StateRow<T>): (tier: TierRow) => StateRow<T> {
  return ({ name, createdMs }) => rows.at(name, '\0', String(createdMs));
}

export function tierExists({ name }: TierRow): Condition {
  return { table: 'state', key: tierRows.at(name).key, exists: true };
}

/** Returns the function that gives the rows of one tier. */
function ofEachTier<T>(rows: StateRow<T>): (tier: string) => StateRow<T> {
  return (tier) => rows.at(tier, '\0');
}

export function sumOfUsage(rows: readonly Partial<TierUsage>[]): TierUsage {
  const sum = (name: keyof TierUsage): number => rows.reduce((total, row) => total + (row[name] ?? 0), 0);
  return {
    versions: sum('versions'),
    bytes: sum('bytes'),
    remoteObjects: sum('remoteObjects'),
    remoteBytes: sum('remoteBytes'),
  };
}

export function readTiers(state: GlobalState): Promise<TierRow[]> {
  return Array.fromAsync(tierRows.scan(state, { pageRows: 100 }), ({ row }) => row);
}
