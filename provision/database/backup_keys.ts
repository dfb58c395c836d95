import { neededKeyOf, type UsedKey } from '../../backend/content/encryption/key_register.ts';
import { placeInVault } from '../../backend/content/encryption/vault_keys.ts';
import type { BackupRow } from '../../s3db/state/backup_file.ts';

const tablePrefix = Buffer.from('state\0');

/** Returns the encryption keys that are needed to read the content in a backup. */
export function keysInUse(rows: readonly BackupRow[]): UsedKey[] {
  return rows.flatMap(([levelKey, value]) => {
    if (Buffer.compare(levelKey.subarray(0, tablePrefix.length), tablePrefix) !== 0) return [];
    return neededKeyOf(levelKey.subarray(tablePrefix.length), value) ?? [];
  });
}

/** Returns a line that tells the operator which encryption keys a backup needs. Empty if it needs none. */
export function describeKeys(keys: readonly UsedKey[]): readonly string[] {
  if (keys.length === 0) return [];
  const names = keys.map((key) => {
    const place = placeInVault(key);
    const fingerprint = Buffer.from(key.fingerprint).toString('hex');
    return `${key.id} (${place === undefined ? fingerprint : `version ${place.version} of vault:${place.key}`})`;
  });
  return [`needs these encryption keys, keep them as long as the backup: ${[...new Set(names)].join(', ')}`];
}
