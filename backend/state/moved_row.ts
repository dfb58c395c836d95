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
  "transitions wait for a new backup of the metadata, because the last one needs the old copies of moved objects, and their space ([gc] keep_for_backup) is used up: run 's3d admin db backup', and add space if a disk is nearly full";
