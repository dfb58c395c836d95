import { boolean, number } from './fields.ts';
import { defineRow } from './row.ts';

const fields = { backupMs: number, bytes: number, isFull: boolean };

/**
 * Bytes that gateways have reserved for the old copies of moved content since the backup of `backupMs`. `isFull`: a move
 * found no more space. The row means nothing once there is a newer backup.
 */
export const movedRow = defineRow({
  key: 'engine:moved',
  kind: 'space of moved content',
  version: 1,
  fields,
});

/** The same for recoding beside a schedule of backups. It counts as long as the backup of `backupMs` is retained. */
export const recodedRow = defineRow({
  key: 'engine:recoded',
  kind: 'space of recoded content',
  version: 1,
  fields,
});

export const recodeNeedsBackups =
  'the old copies of recoded objects stay for the backups that [backup] retains, and fill [gc] keep_for_backup: ' +
  'wait until these backups are replaced, raise that limit, or lower [backup] keep';

export const movesNeedBackup =
  'transitions wait for a new backup of the metadata, because the old copies of objects moved since the last one fill [gc] keep_for_backup, or a disk is nearly full: ' +
  "run 's3d admin db backup', raise that limit, or add space. " +
  'Each backup lets that much more move, so this warning can return at once. ' +
  'Old copies are freed only by a backup made at least 15 minutes after their move';
