import { hash } from 'node:crypto';
import type { DeletedVersion, VersionIdentity } from '../../backend.ts';
import { notices } from '../../requests/foreign.ts';
import type { Route } from '../../replication_configuration.ts';
import {
  arrayOf,
  boolean,
  bytes,
  converted,
  integer,
  mapOf,
  oneOf,
  optional,
  text,
} from '../../state/fields.ts';
import { defineRow, type StateRow } from '../../state/row.ts';
import { timeOfVersionId } from '../ids.ts';
import type { Shipment } from '../other_site.ts';
import { positionOf } from './row_keys.ts';

// backend/replication/FORMAT.md describes these rows of table `state`.

/** A version, or its deletion, that waits to be sent on a route. */
export interface QueueEntry {
  readonly key: string;
  readonly versionId: string;
  readonly sizeBytes: number;
  readonly queuedMs: number;
  /** Whether the version is sent again, because its copy is lost or hidden. */
  readonly isRepeat?: true;
  /** Whether a walk over a paired bucket has queued the version. `queuedMs` then understates how long it has been missing. */
  readonly isCatchingUp?: true;
  /** Whether it replaces an earlier entry for a paired site, whose `queuedMs` is lost. */
  readonly wasWaiting?: true;
  /** Time of the restore after which the paired site has said that it hasn't deleted the version. */
  readonly checkedRestoreMs?: number;
  /**
   * ID of the key's newest version at the destination before a write was sent there, or empty if it had none. If it is
   * present, that write may have been applied.
   */
  readonly sentAbove?: string;
  /** IDs at the destination that the key's versions may hide, even if no version here names them as its copy any more. */
  readonly mayCover?: readonly string[];
  /** `sentAbove` and size of an older version that was deleted before its write was confirmed. */
  readonly lostAbove?: string;
  readonly lostBytes?: number;
  /** Multipart upload that an attempt began at the destination. */
  readonly uploadId?: string;
  readonly failure?: Failure;
  readonly deletion?: Deletion;
}

/** Returns whether the paired site may have lacked the version for longer than `queuedMs` says. */
export function mayBeOlder({ isCatchingUp, wasWaiting }: QueueEntry): boolean {
  return isCatchingUp === true || wasWaiting === true;
}

/** Returns whether a walk has queued a version that a paired site once had. */
export function isOfWalk({ isCatchingUp, isRepeat }: QueueEntry): boolean {
  return isCatchingUp === true && isRepeat === true;
}

/** Returns what decides when an entry may go to the paired site. */
export function ageOf(entry: QueueEntry): Omit<Shipment, 'bucket'> {
  const { queuedMs, wasWaiting, versionId, checkedRestoreMs } = entry;
  const waitingSinceMs = wasWaiting === true ? (timeOfVersionId(versionId) ?? 0) : queuedMs;
  return { queuedMs, waitingSinceMs, checkedRestoreMs, isOfWalk: isOfWalk(entry) };
}

/** Returns the entry after the paired site has answered a probe. That ends an earlier failure. */
export function checked({ failure: _, ...entry }: QueueEntry, checkedRestoreMs: number): QueueEntry {
  return { ...entry, checkedRestoreMs };
}

/** What is left of a version whose deletion waits. */
export interface Deletion extends Omit<DeletedVersion, 'versionId' | 'terms' | 'receipt'> {
  /** Empty with a `notice`. An earlier release then drops the entry, which it would take for a deletion. */
  readonly bucketId: Uint8Array;
  readonly noticeBucketId?: Uint8Array;
  /** With a `notice`: the bucket's account, which the other site asks for even if the bucket is gone here. */
  readonly owner?: string;
  /** When a client released the version's legal hold, if that change may not have been sent. */
  readonly releasedMs?: number;
}

/** Record that a version's deletion was sent to another site, or came from one. */
export interface Tombstone {
  readonly atMs: number;
}

/** The last failed attempt to send a version. */
export interface Failure {
  readonly message: string;
  readonly atMs: number;
  readonly attempts: number;
  /** `RouteProgress.epoch` at that time. */
  readonly epoch: string;
  /** False for an outage. */
  readonly isRefusal: boolean;
  /** Whether the destination can't take the version until it is upgraded or replaced. */
  readonly isPermanent: boolean;
  /** Whether the key's newer versions wait for this one. */
  readonly blocksKey: boolean;
  /** Whether a lock at the destination has stopped a deletion. */
  readonly isLocked?: true;
  /** Whether the version was refused before the destination could say if it has deleted it. */
  readonly isUndecided?: true;
  /** Whether a paired site shows no object that the refused entry would replace or remove. New grants wait without it. */
  readonly exposesNothing?: true;
}

export interface RouteProgress {
  /** Random text that changes with the rules and when an operator asks for a retry. A change ends all backoff. */
  readonly epoch: string;
  readonly lastError?: { readonly message: string; readonly atMs: number };
  readonly lastSuccessMs?: number;
  /** Why the destination refused the last look at it. Empty or absent if it didn't. */
  readonly refusal?: string;
}

/** Position of the walk that queues existing objects. */
interface Backfill {
  /** Distinguishes the walks of successive configurations. */
  readonly epoch: string;
  /** Row key in `versions`. */
  readonly after?: Uint8Array;
}

/** Position of the walk that asks a destination for the recorded copies. */
interface Recheck extends Backfill {
  /** Whether the bucket was replaced under a rule, which then owes it all that it had sent. */
  readonly resendsAll: boolean;
  /** Whether the missing copies may have been deleted on purpose. They are then only forgotten. */
  readonly sendsNothing?: boolean;
}

/** A copy whose random ID no other bucket has. */
export interface Witness {
  readonly key: string;
  readonly versionId: string;
}

/** What the bucket that has a route's copies is recognized by. */
export interface Identity {
  /** Random text that changes when another bucket has taken its place. */
  readonly generation: string;
  /** The remote's address when the bucket was last recognized. */
  readonly endpoint?: string;
  /** Only another s3d tells it. */
  readonly bucketId?: string;
  /** Whether it is a paired site that takes notices. */
  readonly takesNotices?: true;
  /** The bucket's `CreationDate` in another store, if the remote's key may list buckets. */
  readonly created?: string;
  readonly witnesses: readonly Witness[];
}

// A decoder of text drops a byte order mark at its start, so a key is stored as bytes.
export const objectKey = converted(bytes, {
  read: (key) => Buffer.from(key).toString(),
  write: (key: string) => Buffer.from(key),
});

const flag = optional(converted(boolean, { read: () => true as const, write: () => true }));

export const queueEntries = defineRow<QueueEntry>({
  key: 'replication:work:',
  kind: 'replication entry',
  version: 1,
  fields: {
    key: objectKey,
    versionId: text,
    sizeBytes: integer,
    queuedMs: integer,
    isRepeat: flag,
    isCatchingUp: flag,
    wasWaiting: flag,
    checkedRestoreMs: optional(integer),
    sentAbove: optional(text),
    mayCover: optional(arrayOf(text)),
    lostAbove: optional(text),
    lostBytes: optional(integer),
    uploadId: optional(text),
    failure: optional(
      mapOf<Failure>({
        message: text,
        atMs: integer,
        attempts: integer,
        epoch: text,
        isRefusal: boolean,
        isPermanent: boolean,
        blocksKey: boolean,
        isLocked: flag,
        isUndecided: flag,
        exposesNothing: flag,
      }),
    ),
    deletion: optional(
      mapOf<Deletion>({
        bucketId: bytes,
        mtimeMs: integer,
        etag: text,
        isImported: flag,
        releasedMs: optional(integer),
        notice: optional(oneOf(notices)),
        noticeBucketId: optional(bytes),
        owner: optional(text),
        wasNewest: flag,
        revivedMs: optional(integer),
        atMs: optional(integer),
      }),
    ),
  },
});

export const tombstones = defineRow<Tombstone>({
  key: 'replication:deleted:',
  kind: 'replication tombstone',
  version: 1,
  fields: { atMs: integer },
});

export const routeProgress = defineRow<RouteProgress>({
  key: 'replication:progress:',
  kind: 'replication progress',
  version: 1,
  fields: {
    epoch: text,
    lastError: optional(mapOf({ message: text, atMs: integer })),
    lastSuccessMs: optional(integer),
    refusal: optional(text),
  },
});

const backfills = defineRow<Backfill>({
  key: 'replication:work:',
  kind: 'replication backfill',
  version: 1,
  fields: { epoch: text, after: optional(bytes) },
});

const rechecks = defineRow<Recheck>({
  key: 'replication:work:',
  kind: 'replication recheck',
  version: 1,
  fields: { epoch: text, after: optional(bytes), resendsAll: boolean, sendsNothing: optional(boolean) },
});

const identities = defineRow<Identity>({
  key: 'replication:destination:',
  kind: 'replication destination',
  version: 1,
  fields: {
    generation: text,
    endpoint: optional(text),
    bucketId: optional(text),
    takesNotices: flag,
    created: optional(text),
    witnesses: arrayOf(mapOf<Witness>({ key: objectKey, versionId: text })),
  },
});

/** Returns the route's part of its row keys. It has one slash, at its end. */
export function routeName({ bucket, remote, destination }: Route): string {
  return `${[bucket, remote, destination].map(encodeURIComponent).join(':')}/`;
}

/** Returns the route of a row key that ends with the route's name. */
export function routeOfKey(rowKey: Uint8Array): Route {
  const names = Buffer.from(rowKey).toString().slice(0, -1).split(':').slice(-3);
  const [bucket = '', remote = '', destination = ''] = names.map(decodeURIComponent);
  return { bucket, remote, destination };
}

export function progressRow(route: Route): StateRow<RouteProgress> {
  return routeProgress.at(routeName(route));
}

export function backfillRow(route: Route): StateRow<Backfill> {
  return backfills.at(routeName(route), 'b');
}

export function recheckRow(route: Route): StateRow<Recheck> {
  return rechecks.at(routeName(route), 'c');
}

export function identityRow(route: Route): StateRow<Identity> {
  return identities.at(routeName(route));
}

export function queuePrefix(route: Route): Uint8Array {
  return queueEntries.at(routeName(route), 'q').key;
}

/** Keys are hashed, so that a sweep reaches its end even while clients write ever higher keys. */
export function entriesOfKey(route: Route, key: string): Uint8Array {
  return Buffer.concat([queuePrefix(route), hash('sha256', key, 'buffer').subarray(0, 16)]);
}

/** Returns the row key of an entry. The entries of a key sort from its oldest version to its newest. */
export function entryKey(route: Route, version: { key: string; row: VersionIdentity }): Uint8Array {
  const position = positionOf({ sequence: 0, ...version.row }).map((byte) => ~byte);
  return Buffer.concat([entriesOfKey(route, version.key), position]);
}

type KeyedVersion = DeletedVersion & { readonly key: string };

/**
 * Returns the entry of a deletion. It follows the versions of its key, so that a destination gets a new version before it
 * loses the old one.
 */
export function deletionRow(route: Route, version: KeyedVersion): StateRow<QueueEntry> {
  return queueEntries.withKey(Buffer.concat([deletionsOfKey(route, version.key), nameOfDeleted(version)]));
}

export function tombstoneRow(bucketId: Uint8Array, version: KeyedVersion): StateRow<Tombstone> {
  return tombstones.at(Buffer.concat([bucketId, nameOfDeleted(version)]));
}

/** Returns bytes that all sites derive alike, also from a listing with whole seconds. They sort by age. */
function nameOfDeleted({ key, versionId, mtimeMs, etag }: KeyedVersion): Buffer {
  const time = Buffer.alloc(6);
  time.writeUIntBE(timeOfVersionId(versionId) ?? mtimeMs - (mtimeMs % 1000), 0, 6);
  return Buffer.concat([time, hash('sha256', `${versionId} ${etag} ${key}`, 'buffer').subarray(0, 16)]);
}

/** Returns the prefix of the entries for deletions of a key's versions. */
export function deletionsOfKey(route: Route, key: string): Uint8Array {
  return Buffer.concat([entriesOfKey(route, key), Buffer.of(0xff)]);
}
