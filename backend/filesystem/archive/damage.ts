import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { syncDirectory } from '../../../base/files/durable_files.ts';
import { ownText } from '../../../base/files/text_file.ts';
import { LevelDamagedError } from '../../../base/level/damage.ts';
import { hasCode, unlessMissing } from '../../../base/system_errors.ts';
import { causesOf } from '../../../base/text/error_causes.ts';
import { ValueDamagedError } from '../../../s3db/tables/level_tables.ts';

/** A database can't be used, and its archive can't replace it without a loss. Its rows are unchanged. */
export class RecoveryNeededError extends Error {
  override readonly name = 'RecoveryNeededError';
}

/** Beside LevelDB's files. It outlives a compaction, which would give the damage valid checksums. */
const markName = 'DAMAGED';

/** Returns the error among the causes that says how a database is damaged, if there is one. */
export function damageIn(error: unknown): Error | undefined {
  return causesOf(error).find(
    (one) =>
      one instanceof LevelDamagedError ||
      one instanceof ValueDamagedError ||
      hasCode(one, 'LEVEL_CORRUPTION'),
  );
}

/** Makes every later start refuse these files. The name is enough for that, so the text isn't synced. */
export async function markDamaged(directory: string, damage: Error): Promise<void> {
  await writeFile(join(directory, markName), damage.message);
  await syncDirectory(directory);
}

/** @throws LevelDamagedError if `markDamaged` was called for these files */
export async function refuseMarked(directory: string): Promise<void> {
  const text = await unlessMissing(readFile(join(directory, markName)));
  if (text !== undefined) throw new LevelDamagedError(`${directory} was found damaged: ${ownText(text)}`);
}
