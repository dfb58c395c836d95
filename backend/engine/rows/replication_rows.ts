import { hash } from 'node:crypto';
import { decodeRecord, encodeRecord } from '../../../base/bytes/cbor_record.ts';
import { given } from '../../../base/given.ts';
import type { VersionIdentity } from '../../backend.ts';
import type { Route } from '../../replication_configuration.ts';
import { positionOf } from './row_keys.ts';

// backend/replication/FORMAT.md describes these rows of table `state`.

const VERSION = 1;
export const WORK_PREFIX = 'replication:work:';
export const PROGRESS_PREFIX = 'replication:progress:';

/** A version that waits to be sent on a route. */
export interface QueueEntry {
  readonly key: string;
  readonly versionId: string;
  readonly sizeBytes: number;
  readonly queuedMs: number;
  /** Whether the version is sent again, because its copy is lost or hidden. */
  readonly isRepeat?: true;
  /**
   * ID of the key's newest version at the destination before a write was sent there, or empty if it had none. If it is
   * present, that write may have been applied.
   */
  readonly sentAbove?: string;
  /** Multipart upload that an attempt began at the destination. */
  readonly uploadId?: string;
  readonly failure?: Failure;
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
  /** Whether no destination could ever take the version. */
  readonly isPermanent: boolean;
  /** Whether the key's newer versions wait for this one. */
  readonly blocksKey: boolean;
}

export interface RouteProgress {
  /** Random text that changes with the rules and when an operator asks for a retry. A change ends all backoff. */
  readonly epoch: string;
  readonly lastError?: { readonly message: string; readonly atMs: number };
  readonly lastSuccessMs?: number;
}

/** Position of the walk that queues existing objects. */
interface Backfill {
  /** Distinguishes the walks of successive configurations. */
  readonly epoch: string;
  /** Row key in `versions`. */
  readonly after?: Uint8Array;
}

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

export function progressKey(route: Route): Uint8Array {
  return Buffer.from(PROGRESS_PREFIX + routeName(route));
}

export function backfillKey(route: Route): Uint8Array {
  return Buffer.from(`${WORK_PREFIX}${routeName(route)}b`);
}

export function queuePrefix(route: Route): Uint8Array {
  return Buffer.from(`${WORK_PREFIX}${routeName(route)}q`);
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

export function encodeReplicationRow(row: QueueEntry | RouteProgress | Backfill): Uint8Array {
  return encodeRecord(VERSION, { ...row, key: 'key' in row ? Buffer.from(row.key) : undefined });
}

export function decodeEntry(bytes: Uint8Array): QueueEntry {
  const fields = decodeRecord(bytes, { kind: 'replication entry', newest: VERSION });
  const failure = fields.optionalMap('failure');
  return {
    // A decoder of text drops a byte order mark at its start, so the key is stored as bytes.
    key: Buffer.from(fields.bytes('key')).toString(),
    versionId: fields.text('versionId'),
    sizeBytes: fields.integer('sizeBytes'),
    queuedMs: fields.integer('queuedMs'),
    ...(fields.has('isRepeat') ? { isRepeat: true } : {}),
    ...given({
      sentAbove: fields.optionalText('sentAbove'),
      uploadId: fields.optionalText('uploadId'),
      failure: failure && {
        message: failure.text('message'),
        atMs: failure.integer('atMs'),
        attempts: failure.integer('attempts'),
        epoch: failure.text('epoch'),
        isRefusal: failure.boolean('isRefusal'),
        isPermanent: failure.boolean('isPermanent'),
        blocksKey: failure.boolean('blocksKey'),
      },
    }),
  };
}

export function decodeProgress(bytes: Uint8Array | undefined): RouteProgress {
  if (bytes === undefined) return { epoch: '' };
  const fields = decodeRecord(bytes, { kind: 'replication progress', newest: VERSION });
  const error = fields.optionalMap('lastError');
  return {
    epoch: fields.text('epoch'),
    ...given({
      lastError: error && { message: error.text('message'), atMs: error.integer('atMs') },
      lastSuccessMs: fields.optionalInteger('lastSuccessMs'),
    }),
  };
}

export function decodeBackfill(bytes: Uint8Array): Backfill {
  const fields = decodeRecord(bytes, { kind: 'replication backfill', newest: VERSION });
  return { epoch: fields.text('epoch'), ...given({ after: fields.optionalBytes('after') }) };
}
