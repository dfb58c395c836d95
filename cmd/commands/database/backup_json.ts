import type { CheckedBackup } from '../../../provision/database/backup.ts';

/** Returns what `-json` prints of a backup. */
export function backupJson(backup: CheckedBackup): object {
  const { rows, contents, created, cluster, index, term, logTime, keys } = backup;
  const needed = keys.map(({ id, fingerprint }) => ({ id, fingerprint }));
  return { rows, contents, created, cluster, index, term, last_write: logTime, keys: needed };
}
