import { crc32 } from 'node:zlib';
import { decodeRecord, encodeRecord, RecordFields } from '../../base/bytes/cbor_record.ts';
import { asBuffer } from '../key_bytes.ts';

export const lockTable = 'state';
const lockPrefix = 'lock:name:';
const version = 1;
/** Number of token counters. Part of the stored format: with another number, a name would get another counter. */
const counters = 64;

/** Lease of a holder or of a waiter. */
export interface LockLease {
  /** ID of the request that acquires the lock. */
  readonly id: string;
  readonly owner: string;
  /** Random text that changes with every renewal. */
  readonly nonce: string;
  readonly ttlMs: number;
  /** End of the lease in log time. */
  readonly expiresMs: number;
}

/** State of one lock. A lock without holder and waiters has no row. */
export interface LockRow {
  readonly holder: (LockLease & { readonly token: number }) | undefined;
  readonly waiters: readonly LockLease[];
}

export function leasesOf({ holder, waiters }: LockRow): readonly LockLease[] {
  return holder === undefined ? waiters : [holder, ...waiters];
}

export function lockKey(name: string): Uint8Array {
  return Buffer.from(lockPrefix + name);
}

export function nameOfKey(key: Uint8Array): string {
  return asBuffer(key).toString('utf8', lockPrefix.length);
}

/** Returns undefined for a lock that needs no row. */
export function encodeLock(row: LockRow): Uint8Array | undefined {
  return leasesOf(row).length === 0 ? undefined : encodeRecord(version, { ...row });
}

/** @throws CorruptRecordError */
export function decodeLock(value: Uint8Array | undefined): LockRow {
  if (value === undefined) return { holder: undefined, waiters: [] };
  const fields = decodeRecord(value, { kind: 'lock', newest: version });
  const holder = fields.optionalMap('holder');
  return {
    holder: holder && { ...decodeLease(holder), token: holder.integer('token') },
    waiters: (fields.optionalArray('waiters') ?? []).map((waiter) =>
      decodeLease(new RecordFields('lock.waiters', fields.version, waiter)),
    ),
  };
}

function decodeLease(fields: RecordFields): LockLease {
  return {
    id: fields.text('id'),
    owner: fields.text('owner'),
    nonce: fields.text('nonce'),
    ttlMs: fields.integer('ttlMs'),
    expiresMs: fields.integer('expiresMs'),
  };
}

/** Returns the key of a name's token counter. Names share counters, so that no row stays for a name that was used once. */
export function counterKey(name: string): Uint8Array {
  return Buffer.from(`lock:token:${crc32(name) % counters}`);
}

export function encodeCounter(token: number): Uint8Array {
  return encodeRecord(version, { token });
}

/** @throws CorruptRecordError */
export function decodeCounter(value: Uint8Array | undefined): number {
  return value === undefined
    ? 0
    : decodeRecord(value, { kind: 'lock token', newest: version }).integer('token');
}
