import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFile } from '../files/durable_files.ts';
import { readCurrentVersion } from './level_check.ts';
import { logWithRecords, readLogFile } from './log_file.ts';
import { nextFileEdit } from './manifest.ts';

/** Far more files than a process can create between the end of its pause and its own end. */
const skippedNumbers = 10_000;

/**
 * Makes a closed database skip the numbers that a paused process would give its next files. LevelDB creates a file without
 * looking whether it exists, so that process would overwrite the tables and logs of this one. The MANIFEST is replaced,
 * which also leaves that process with a file that nobody reads.
 * @throws like `checkLevel`
 */
export async function skipFileNumbers(directory: string): Promise<void> {
  const { name, nextNumber } = await readCurrentVersion(directory, await readdir(directory));
  const { records } = readLogFile(await readFile(join(directory, name)));
  const next = nextNumber + skippedNumbers;
  await replaceFile(join(directory, name), {
    // LevelDB deletes such a file if a crash leaves it.
    temporary: join(directory, `${next - 1}.dbtmp`),
    content: logWithRecords([...records, nextFileEdit(next)]),
  });
}
