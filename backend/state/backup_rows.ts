import { essential, type Operation } from '../../s3db/database.ts';
import type { GlobalState } from './global_state.ts';
import { number, uint64Bytes } from './fields.ts';
import { defineRow } from './row.ts';
import { deleteRow } from './state_rows.ts';

/** Metadata backup that was written, read back and found complete. */
export interface BackupRecord {
  /** Time of the snapshot by the store's clock (`GlobalState.timeMs`), in milliseconds since 1970. */
  readonly createdMs: number;
  /** Index in the database's log up to which the backup contains all changes. */
  readonly index: number;
}

/** Reads the times of the backups that a schedule retains, oldest first, by the store's clock. */
export type RetainedBackups = (state: GlobalState) => Promise<readonly number[]>;

/** Number of backups whose records are kept, enough to see how regularly backups are made. */
const maxRecords = 8;
const leastRegular = 3;
/**
 * Minimum for the expected interval between backups. Several manual backups in a row have shorter intervals, but they
 * don't show a schedule.
 */
const shortestIntervalMs = 3_600_000;

/** Records of the newest backups, by their time. */
export const backupRows = defineRow({
  key: 'metadata-backup/',
  kind: 'backup record',
  version: 1,
  format: 'list',
  fields: { index: number },
});

/**
 * Returns the operations that record a backup and delete the oldest records. `keys` are the keys of the existing
 * records.
 */
export function recordBackup(backup: BackupRecord, keys: readonly Uint8Array[]): readonly Operation[] {
  const put = backupRows.at(uint64Bytes(BigInt(backup.createdMs))).put(backup);
  const others = keys
    .filter((other) => Buffer.compare(other, put.key) !== 0)
    .sort((a, b) => Buffer.compare(a, b));
  const surplus = others.slice(0, Math.max(others.length - (maxRecords - 1), 0));
  return [put, ...surplus.map(deleteRow)];
}

/** Records a verified backup. From then on, deleted content is kept for it, and no longer for the one before. */
export async function noteBackup(state: GlobalState, backup: BackupRecord): Promise<void> {
  const keys = await Array.fromAsync(backupRows.scan(state), ({ key }) => key);
  await state.batch({ conditions: [essential], operations: recordBackup(backup, keys) });
}

/** Returns the records of the last backups, from oldest to newest. Empty if no backup was ever made. */
export function readBackups(state: GlobalState): Promise<readonly BackupRecord[]> {
  return Array.fromAsync(backupRows.scan(state), ({ key, row }) => {
    const time = Buffer.from(key.subarray(backupRows.key.length));
    if (time.length !== 8) throw new Error('the key of a backup record is damaged');
    return { createdMs: Number(time.readBigUInt64BE()), index: row.index };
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
