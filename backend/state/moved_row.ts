import { boolean, number } from './fields.ts';
import { defineRow } from './row.ts';

/**
 * Bytes that gateways have reserved for the old copies of moved content since the backup of `backupMs`. `isFull`: a move
 * found no more space. The row means nothing once there is a newer backup.
 */
export const movedRow = defineRow({
  key: 'engine:moved',
  kind: 'space of moved content',
  version: 1,
  fields: { backupMs: number, bytes: number, isFull: boolean },
});

export const movesNeedBackup =
  'transitions wait for a new backup of the metadata, because the old copies of objects moved since the last one fill [gc] keep_for_backup, or a disk is nearly full: ' +
  "run 's3d admin db backup', raise that limit, or add space. " +
  'Each backup lets that much more move, so this warning can return at once. ' +
  'Old copies are freed only by a backup made at least 15 minutes after their move';
