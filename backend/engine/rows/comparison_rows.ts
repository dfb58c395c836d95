import { hash } from 'node:crypto';
import type { Route } from '../../replication_configuration.ts';
import { arrayOf, bytes, integer, mapOf, oneOf, optional, text, type Fields } from '../../state/fields.ts';
import { defineRow, type StateRow } from '../../state/row.ts';
import { objectKey, routeName } from './replication_rows.ts';

// backend/replication/FORMAT.md describes these rows of table `state`.

/** The kinds of differences. `Difference` explains each. */
export const differenceKinds = [
  'pending',
  'failed',
  'missing',
  'attributes',
  'content',
  'hidden',
  'extra',
  'newer',
  'unfit',
  'incoming',
  'deleted',
  'undeleted',
  'ambiguous',
] as const;

interface Example {
  readonly key: string;
  readonly versionId: string;
  readonly kind: (typeof differenceKinds)[number];
}

/** What a comparison of one route has found. */
export interface Tally {
  readonly beganMs: number;
  /** The ID of the destination, if it is an s3d. */
  readonly bucketId?: string;
  /** Number of this store's versions that were compared, and of those whose bytes were. */
  readonly compared: number;
  readonly sampled: number;
  readonly differences: number;
  /** Versions and changes that were on their way, in either direction. They are no differences. */
  readonly waiting: number;
  /** Versions that a client has deleted on one side, under a rule that doesn't pass that on. They are no differences. */
  readonly deleted: number;
  /** Up to ten of the differences. */
  readonly examples: readonly Example[];
}

export interface ComparisonResult extends Tally {
  readonly endedMs: number;
}

/** Position of a comparison, which walks this store's versions first, and then those of the destination. */
export interface ComparePosition {
  /** Row key in `versions`. */
  readonly after?: Uint8Array;
  readonly listing?: { readonly keyMarker: string; readonly versionIdMarker?: string };
}

/** The comparisons of a route whose configuration has `comparison`. */
export interface RouteComparisons {
  /** When the route got its schedule. */
  readonly sinceMs: number;
  /** Start of the last complete comparison that the job has made. */
  readonly scheduledMs?: number;
  /** The last complete comparison, which may be an operator's. */
  readonly last?: ComparisonResult;
  /** The job's checkpoint. */
  readonly running?: { readonly tally: Tally; readonly position: ComparePosition };
  /** Why the job's last step has failed, and how many steps in a row have. */
  readonly error?: { readonly message: string; readonly atMs: number; readonly attempts: number };
}

/** Proof that a version is gone on purpose. It is kept while the other site has the version. */
export interface Removal {
  readonly bucket: string;
  readonly key: string;
  readonly versionId: string;
  readonly by: 'client' | 'rule';
  readonly atMs: number;
  /** These two are as in the version's row. Absent before release 0.20. */
  readonly etag?: string;
  readonly revivedMs?: number;
}

const tallyFields: Fields<Tally> = {
  beganMs: integer,
  bucketId: optional(text),
  compared: integer,
  sampled: integer,
  differences: integer,
  waiting: integer,
  deleted: integer,
  examples: arrayOf(mapOf<Example>({ key: objectKey, versionId: text, kind: oneOf(differenceKinds) })),
};

export const tallyField = mapOf(tallyFields);

export const routeComparisons = defineRow<RouteComparisons>({
  key: 'replication:comparison:',
  kind: 'replication comparison',
  version: 1,
  fields: {
    sinceMs: integer,
    scheduledMs: optional(integer),
    last: optional(mapOf<ComparisonResult>({ ...tallyFields, endedMs: integer })),
    running: optional(
      mapOf({
        tally: tallyField,
        position: mapOf<ComparePosition>({
          after: optional(bytes),
          listing: optional(
            mapOf<NonNullable<ComparePosition['listing']>>({
              keyMarker: objectKey,
              versionIdMarker: optional(text),
            }),
          ),
        }),
      }),
    ),
    error: optional(mapOf({ message: text, atMs: integer, attempts: integer })),
  },
});

export const removals = defineRow<Removal>({
  key: 'replication:removed:',
  kind: 'replication removal',
  version: 1,
  fields: {
    bucket: text,
    key: objectKey,
    versionId: text,
    by: oneOf(['client', 'rule']),
    atMs: integer,
    etag: optional(text),
    revivedMs: optional(integer),
  },
});

/** Position of the walk that drops needless records of removals. Without `after`, the walk has ended at `atMs`. */
export const removalSweep = defineRow<{ readonly atMs: number; readonly after?: Uint8Array }>({
  key: 'replication:sweep',
  kind: 'replication sweep',
  version: 1,
  fields: { atMs: integer, after: optional(bytes) },
});

export function comparisonRow(route: Route): StateRow<RouteComparisons> {
  return routeComparisons.at(routeName(route));
}

/** Returns whether a record under a version's ID is about that version. Each site can have its own `null` version of a key. */
export function isAbout(
  record: { readonly etag?: string },
  version: { versionId: string; etag: string },
): boolean {
  return version.versionId !== 'null' || record.etag === version.etag;
}

/** The key depends on the bucket's ID, so a later bucket of the same name inherits no record. */
export function removalRow(
  bucketId: Uint8Array,
  { key, versionId }: Pick<Removal, 'key' | 'versionId'>,
): StateRow<Removal> {
  const name = JSON.stringify([Buffer.from(bucketId).toString('hex'), key, versionId]);
  return removals.at(hash('sha256', name, 'buffer').subarray(0, 20));
}
