import { encode } from 'cborg';
import { decodeList } from '../../base/bytes/cbor_record.ts';

import type { Operation } from '../../s3db/database.ts';
import type { GlobalState } from './global_state.ts';

/** Metadata backup that was written, read back and found complete. */
export interface BackupRecord {
  /** Time of the snapshot by the store's clock (`GlobalState.timeMs`), in milliseconds since 1970. */
  readonly createdMs: number;
  /** Index in the database's log up to which the backup contains all changes. */
  readonly index: number;
}

const version = 1;
/** Number of backups whose records are kept, enough to see how regularly backups are made. */
const maxRecords = 8;
const leastRegular = 3;
/**
 * Minimum for the expected interval between backups. Several manual backups in a row have shorter intervals, but they
 * don't show a schedule.
 */
const shortestIntervalMs = 3_600_000;

/**
 * Key prefix of the records of the newest backups in table `state`. `distributed/FORMAT.md` describes key and value.
 */
export const backupPrefix: Uint8Array = Buffer.from('metadata-backup/');

/**
 * Returns the operations that record a backup and delete the oldest records. `keys` are the keys of the existing
 * records.
 */
export function recordBackup(backup: BackupRecord, keys: readonly Uint8Array[]): readonly Operation[] {
  const time = Buffer.alloc(8);
  time.writeBigUInt64BE(BigInt(backup.createdMs));
  const key = Buffer.concat([backupPrefix, time]);
  const others = keys
    .filter((other) => Buffer.compare(other, key) !== 0)
    .sort((a, b) => Buffer.compare(a, b));
  const surplus = others.slice(0, Math.max(others.length - (maxRecords - 1), 0));
  return [
    { type: 'put', table: 'state', key, value: encode([version, backup.index]) },
    ...surplus.map((old): Operation => ({ type: 'delete', table: 'state', key: old })),
  ];
}

/** Returns the records of the last backups, from oldest to newest. Empty if no backup was ever made. */
export async function readBackups(state: GlobalState): Promise<readonly BackupRecord[]> {
  const page = await state.scan({ table: 'state', prefix: backupPrefix, limit: 100 });
  return page.items.map(({ key, value }) => {
    if (key.length !== backupPrefix.length + 8) throw new Error('the key of a backup record is damaged');
    const index = decodeList(value, { kind: 'backup record' }).number();
    return { createdMs: Number(Buffer.from(key).readBigUInt64BE(backupPrefix.length)), index };
  });
}

/** Returns a warning if backups were made regularly and now one is overdue. Otherwise returns undefined. */
export function missedBackup(backups: readonly BackupRecord[], nowMs: number): string | undefined {
  const last = backups.at(-1);
  if (last === undefined || backups.length < leastRegular) return undefined;
  const times = backups.map(({ createdMs }) => createdMs);
  const intervalsMs = times.slice(1).map((timeMs, i) => timeMs - (times[i] ?? timeMs));
  const intervalMs = Math.max(shortestIntervalMs, ...intervalsMs);
  if (nowMs - last.createdMs <= 2 * intervalMs) return undefined;
  const hours = (ms: number): number => Math.round(ms / 3_600_000);
  return `the last backup of the metadata is ${hours(nowMs - last.createdMs)} h old, and they were at most ${hours(intervalMs)} h apart: see why 's3d admin db backup' isn't run`;
}
