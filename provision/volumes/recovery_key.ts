import { join } from 'node:path';
import { inTime } from '../../server/disks/state_copies.ts';
import { UsageError } from '../../server/errors.ts';
import { minioFileName } from '../../server/recovery_file/contents.ts';
import { openRecoveryFiles, readRecoveryFile } from '../../server/recovery_file/sealed_file.ts';
import { foldersOnDisk } from '../plan/store_plan.ts';
import { authorityFiles, secretFileName } from './secrets.ts';
import type { SecretFiles } from './store_file.ts';
import type { Disk } from './survey.ts';

/**
 * Reads the secrets from the disks' recovery files, for an operator who has lost the password.
 * @throws UsageError, RecoveryFileError
 */
export async function recoverSecrets(disks: readonly Disk[], recoveryKey: string): Promise<SecretFiles> {
  const read = await Promise.allSettled(
    disks.map(async ({ folder, member }) => {
      const file = member && (await inTime(folder, readRecoveryFile(join(folder, foldersOnDisk.node))));
      return file?.clusterId === member?.clusterId ? file : undefined;
    }),
  );
  const files = read.flatMap((one) => (one.status === 'fulfilled' ? (one.value ?? []) : []));
  if (files.length === 0)
    throw new UsageError(
      'no disk has a recovery file that can be read, so only the password opens the store',
    );
  const { contents, newer } = await openRecoveryFiles(files, recoveryKey);
  if (newer.length > 0) throw new UsageError('a newer recovery key has replaced this one; give that');
  return Object.fromEntries(
    [secretFileName, authorityFiles.cert, authorityFiles.key, minioFileName].flatMap((name) => {
      const text = contents.files.find(({ path }) => path === name)?.text;
      if (text === undefined && name === minioFileName) return [];
      if (text === undefined)
        throw new UsageError(`the recovery file lacks ${name}, so only the password opens the store`);
      return [[name, text]];
    }),
  );
}
