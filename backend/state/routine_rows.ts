import { isArchiveKey } from './archive_ids.ts';
import { stateKeys, type KeyStart } from './keys.ts';
import type { Operation } from '../../s3db/database.ts';
import { clockTable } from '../../s3db/time/clock_marks.ts';

/** Rows that an idle store writes, and that its processes write again by themselves after a restore. */
const reports: readonly KeyStart[] = [
  'archive:disks',
  'archive:external',
  'archive:hold',
  'audit-progress',
  'audit-report',
  'cluster:lineage',
  'directory/',
  'engine:reads:',
  'epoch/',
  'failed-disk/',
  'history/capacity/',
  'history/gateway/',
  'history/traffic/',
  'no-room/',
  'node-position/',
  'partition-lease/',
  'repair-round',
  'repair-scan',
  'repair-walk',
  'watch:feed:',
];
const leases = stateKeys.flatMap(({ keys }) => Object.keys(keys)).filter((key) => /[:/-]lease$/.test(key));
const starts = [...reports, ...leases];

/** Returns whether a change may wait for the next segment. A row that isn't known here never waits. */
export function isRoutine({ table, key }: Operation): boolean {
  if (table === clockTable || isArchiveKey(table, key)) return true;
  if (table !== 'state') return false;
  const text = Buffer.from(key).toString('latin1');
  return starts.some((start) => text.startsWith(start));
}
